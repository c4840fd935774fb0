unit=$name.service
data=/var/lib/$name
# Somebody has copied a unit by hand. It counts more than ours, and it is theirs.
own_unit=/etc/systemd/system/$unit
# Where a tarball installs, and the files that it has put there.
prefix=/usr/local
list=$prefix/lib/$name/installed-files

# The user is never deleted: its number may be on files that stay.
make_user() {
  getent group "$name" >/dev/null || groupadd --system "$name"
  if getent passwd "$name" >/dev/null; then return; fi
  useradd --system --gid "$name" --home-dir "$data" --no-create-home \
    --shell "$(command -v nologin || echo /bin/false)" "$name"
  if [ "$name" != logagent ]; then return; fi
  # These groups may read logs. A unit that names a group does not start on a system without it.
  for group in adm systemd-journal; do
    if getent group "$group" >/dev/null; then usermod --append --groups "$group" "$name"; fi
  done
}

make_data_folder() {
  [ -e "$data" ] || install -d -m 0700 -o "$name" -g "$name" "$data"
}

# A chroot and the build of an image have none.
systemd_runs() {
  [ -d /run/systemd/system ]
}

has_own_unit() {
  [ -f "$own_unit" ] && [ ! -L "$own_unit" ]
}

# The unit and the commands of a tarball come before those of a package.
warn_of_tarball() {
  if [ -f "$list" ]; then
    echo "$name in $prefix is used, and not the package. To change that: $prefix/lib/$name/install --remove && systemctl enable --now $name" >&2
  fi
}

reload_units() {
  if systemd_runs; then systemctl daemon-reload || true; fi
}

# $1 is systemctl, or a command that stands in for it. The old program has run until now, so an update that breaks off stops nothing.
# A program that does not start is no failure of the package: that would hold up all other updates of the machine.
restart_if_running() {
  if has_own_unit; then
    echo "$own_unit is used, and not the unit of the package. To change that: systemctl revert $name" >&2
  fi
  reload_units
  if ! systemd_runs; then return; fi
  if ! "$1" try-restart "$unit"; then
    echo "$name has not started again. systemd goes on trying, and this says why: journalctl -u $name" >&2
  elif systemctl --quiet is-enabled "$unit" 2>/dev/null && ! systemctl --quiet is-active "$unit"; then
    echo "$name is enabled, and does not run. To start it: systemctl start $name" >&2
  fi
}

# $1 is as above.
stop_unit() {
  if systemd_runs; then
    "$1" stop "$unit" || true
    systemctl reset-failed "$unit" 2>/dev/null || true
  fi
}

# It needs no running systemd.
disable_unit() {
  if command -v systemctl >/dev/null; then systemctl --no-reload --quiet disable "$unit" || true; fi
}
