# The old version's files are not removed until this point.
restart_if_running systemctl
