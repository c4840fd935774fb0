# The lines of the input go to Apache's rotatelogs. MODE: "circle" uses the same names again and again, "time" has a new one each second.
if [ "$MODE" = circle ]; then exec rotatelogs -n "$KEEP" "$LOGS/app.log" "$((BYTES / 1000))K"; fi
exec rotatelogs -L "$LOGS/app.log" "$LOGS/app-%Y%m%d-%H%M%S.log" 1
