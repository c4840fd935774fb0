# The lines of the input go to daemontools' multilog. It ends a file 2000 bytes before its limit.
exec multilog "s$((BYTES + 2000))" "n$KEEP" "$LOGS/app"
