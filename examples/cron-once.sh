#!/bin/sh
# Runs COMMAND once for each RUN, on only one of the hosts that have this line in their crontab:
#   0 3 * * * cron-once.sh /cron/report "$(date +\%F)" ./make-report --mail
# A lock alone is not enough: the second host would wait for it, and then repeat the job.
set -u
[ $# -ge 3 ] || { echo "usage: cron-once.sh JOB RUN COMMAND..." >&2; exit 2; }
job=$1 run=$2
case $job$run in *[!A-Za-z0-9/._:\ +-]*) echo "cron-once.sh: JOB and RUN may contain only letters, digits, spaces and / . _ : + -" >&2; exit 2 ;; esac

# The script re-executes itself under the lock.
case ${ETCD_LOCK_KEY:-} in
  "$job/lock/"*) shift 2 ;;
  *) exec logctl lock --ttl "${TTL:-10}" "$job/lock" -- sh "$0" "$@" ;;
esac

# If the store is unavailable, retry until the lock is lost.
until last=$(logctl get --print-value-only "$job/done"); do sleep 1; done
[ "$last" != "$run" ] || exit 0

# SIGTERM means that the lock is lost. Another host will start the job, so stop the whole process group.
trap 'trap "" INT TERM; kill -TERM -$! 2> /dev/null || kill $!; wait; exit 1' INT TERM
setsid "$@" &
wait $! || exit

# Mark the run as done, but only if the lock is still held.
until logctl txn > /dev/null << END
create("$ETCD_LOCK_KEY") > "0"

put "$job/done" "$run"


END
do sleep 1; done
