# $1 is the number of versions that remain installed, which is 1 during an upgrade.
if [ "$1" -eq 0 ]; then
  stop_unit systemctl
  disable_unit
fi
