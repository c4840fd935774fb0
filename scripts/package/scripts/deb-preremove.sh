if [ "$1" = remove ]; then
  stop_unit "$(command -v deb-systemd-invoke || echo systemctl)"
  # By Debian convention, the packaged unit stays enabled until the purge. A local copy would fail at every boot.
  if has_own_unit; then disable_unit; fi
fi
