# Only now are the files of the old version gone.
restart_if_running systemctl
