# The lines of the input go to runit's svlogd.
set -eu
mkdir -p "$LOGS/app"
printf 's%s\nn%s\n' "$BYTES" "$KEEP" > "$LOGS/app/config"
exec svlogd "$LOGS/app"
