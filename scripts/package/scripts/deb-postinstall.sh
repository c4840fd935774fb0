if [ "$1" = configure ]; then
  make_data_folder
  warn_of_tarball
  # deb-systemd-invoke obeys policy-rc.d.
  restart_if_running "$(command -v deb-systemd-invoke || echo systemctl)"
fi
