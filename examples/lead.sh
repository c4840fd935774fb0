#!/bin/sh
# Runs COMMAND on one of all servers that run this script. Another one takes over when it ends or dies.
#   lead.sh /elections/scheduler "$(hostname)" ./scheduler --verbose
# `logctl elect --listen /elections/scheduler` follows who leads.
set -u
[ $# -ge 3 ] || { echo "usage: lead.sh ELECTION NAME COMMAND..." >&2; exit 2; }
election=$1 name=$2
shift 2
trap 'exit 0' INT TERM

# A lock and an election are the same queue of keys, and the value of the first key names the leader.
# --ignore-lease keeps the key under its lease, and fails if the key is gone.
# COMMAND has a process group of its own, so that SIGTERM reaches all that it has started.
announce_and_run='
  logctl put --ignore-lease "$ETCD_LOCK_KEY" "$0" > /dev/null || exit
  stop() { trap "" INT TERM; kill -TERM -$! 2> /dev/null || kill $!; wait; exit 1; }
  trap stop INT TERM
  setsid "$@" &
  wait $!'

while true; do
  # When the lease is lost, COMMAND gets SIGTERM. This server stands again only after COMMAND has ended.
  logctl lock --ttl "${TTL:-10}" "$election" -- sh -c "$announce_and_run" "$name" "$@"
  sleep 1
done
