if [ "$1" = configure ]; then
  make_data_folder
  # deb-systemd-invoke obeys policy-rc.d.
  restart_if_running "$(command -v deb-systemd-invoke || echo systemctl)"
fi
