#!/bin/sh
# Runs COMMAND on only one of the hosts that run this script. Another takes over when it exits or crashes.
#   lead.sh /elections/scheduler "$(hostname)" ./scheduler --verbose
# `logctl elect --listen /elections/scheduler` shows each new leader.
set -u
[ $# -ge 3 ] || { echo "usage: lead.sh ELECTION NAME COMMAND..." >&2; exit 2; }
election=$1 name=$2
shift 2
trap 'exit 0' INT TERM

# A lock and an election are the same queue of keys, and the value of the first key names the leader.
# --ignore-lease keeps the key under its lease, and fails if the key is gone.
# COMMAND has its own process group, so that SIGTERM also reaches its children.
announce_and_run='
  logctl put --ignore-lease "$ETCD_LOCK_KEY" "$0" > /dev/null || exit
  stop() { trap "" INT TERM; kill -TERM -$! 2> /dev/null || kill $!; wait; exit 1; }
  trap stop INT TERM
  setsid "$@" &
  wait $!'

while true; do
  # When the lease is lost, COMMAND gets SIGTERM. This host campaigns again only after COMMAND has exited.
  logctl lock --ttl "${TTL:-10}" "$election" -- sh -c "$announce_and_run" "$name" "$@"
  sleep 1
done
