# $1 is the number of versions that stay. After an update it is 1.
if [ "$1" -eq 0 ]; then
  stop_unit systemctl
  disable_unit
fi
