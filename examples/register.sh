#!/bin/sh
# Keeps KEY in the store for as long as this script runs.
#   register.sh /services/web/web1 10.0.0.7:8080
set -u
key=${1:?usage: register.sh KEY ADDRESS} address=${2:?usage: register.sh KEY ADDRESS}
lease='' heartbeats=''

leave() {
  [ -z "$heartbeats" ] || kill "$heartbeats" 2> /dev/null
  [ -z "$lease" ] || logctl lease revoke "$lease"
  exit 0
}
trap leave INT TERM

while true; do
  # It prints: lease 694d77aa9e38260f granted with TTL(10s)
  lease=$(logctl lease grant "${TTL:-10}" | cut -d ' ' -f 2)
  # The put moves the key to the new lease. The previous lease then expires without deleting it.
  if [ -n "$lease" ] && logctl put --lease "$lease" "$key" "$address"; then
    # This exits when the lease is lost or the store is unavailable. It runs in the background so that the trap can interrupt `wait`.
    logctl lease keep-alive "$lease" > /dev/null &
    heartbeats=$!
    wait "$heartbeats"
    heartbeats=''
  fi
  sleep 1
done
