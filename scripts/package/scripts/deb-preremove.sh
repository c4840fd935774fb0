if [ "$1" = remove ]; then
  stop_unit "$(command -v deb-systemd-invoke || echo systemctl)"
  # Our unit stays enabled until the purge, as all of Debian's do. A copy would fail at each boot without its program.
  if has_own_unit; then disable_unit; fi
fi
