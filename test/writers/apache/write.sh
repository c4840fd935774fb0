# The lines of the input go to Apache's rotatelogs. MODE: "count" numbers its files (their names do not come round), "time" has a new one each second.
if [ "$MODE" = count ]; then exec rotatelogs -n 100 "$LOGS/app.log" "$((BYTES / 1000))K"; fi
exec rotatelogs -L "$LOGS/app.log" "$LOGS/app-%Y%m%d-%H%M%S.log" 1
