#!/bin/bash
# Starts the installed store and agent without systemd, and ships one line: the architecture of the packaged Node.js.
#   ship-line.sh BROKERS TOPIC
set -euo pipefail
lib=$(dirname "$(command -v logagent)")/../lib
as_user() { setpriv --reuid "$1" --regid "$1" --clear-groups "$@"; }
echo '127.0.0.1 localhost' >/etc/hosts

# Shipping a line does not need every addon.
for name in logagent logstore; do
  "$lib/$name/node" -e 'for (const addon of process.argv.slice(1)) require(addon)' "$lib/$name"/*.node
done
"$lib/logagent/node" -p process.arch | install -m 644 /dev/stdin /var/log/app.log

for name in logagent logstore; do install -d -m 700 -o $name -g $name /var/lib/$name; done
as_user logstore --data-dir /var/lib/logstore &
# Emulation is too slow for the default timeouts.
until logctl --dial-timeout 2m --command-timeout 2m put /logagent/groups/all/collect_config "[{\"path\": \"/var/log/app.log\", \"topic\": \"$2\"}]"; do
  kill -0 $!
  sleep 1
done

LOGAGENT_IP=host1 LOGAGENT_STORE_ENDPOINTS=http://127.0.0.1:2379 LOGAGENT_SINK_BROKERS=$1 \
  as_user logagent run --config /etc/logagent/agent.yaml &
metrics() { (exec 3<>/dev/tcp/127.0.0.1/2381 && printf 'GET /metrics HTTP/1.0\r\nHost: localhost\r\n\r\n' >&3 && cat <&3) 2>/dev/null; }
until metrics | grep '^logagent_host_lines_acked_total.* 1$'; do
  kill -0 $!
  sleep 1
done
