unit=$name.service
data=/var/lib/$name
# A unit that the administrator has installed. It overrides the packaged one, and is never modified.
own_unit=/etc/systemd/system/$unit
# The tarball's installation prefix, and its list of installed files.
prefix=/usr/local
list=$prefix/lib/$name/installed-files

# The user is never deleted: its UID may still own files.
make_user() {
  getent group "$name" >/dev/null || groupadd --system "$name"
  if getent passwd "$name" >/dev/null; then return; fi
  useradd --system --gid "$name" --home-dir "$data" --no-create-home \
    --shell "$(command -v nologin || echo /bin/false)" "$name"
  if [ "$name" != logagent ]; then return; fi
  # These groups can read logs. The unit cannot list them, because it would fail to start where one is missing.
  for group in adm systemd-journal; do
    if getent group "$group" >/dev/null; then usermod --append --groups "$group" "$name"; fi
  done
}

make_data_folder() {
  [ -e "$data" ] || install -d -m 0700 -o "$name" -g "$name" "$data"
}

# False in a chroot and during an image build.
systemd_runs() {
  [ -d /run/systemd/system ]
}

has_own_unit() {
  [ -f "$own_unit" ] && [ ! -L "$own_unit" ]
}

# A tarball's unit and commands take precedence over a package's.
warn_of_tarball() {
  if [ -f "$list" ]; then
    echo "$name in $prefix overrides this package. To use the package, run: $prefix/lib/$name/install --remove && systemctl enable --now $name" >&2
  fi
}

reload_units() {
  if systemd_runs; then systemctl daemon-reload || true; fi
}

# $1 is systemctl or a wrapper for it. The old version runs until this point, so an interrupted upgrade causes no downtime.
# A failed restart does not fail the script, because that would block all other package upgrades on the host.
restart_if_running() {
  if has_own_unit; then
    echo "$own_unit overrides the packaged unit. To use the packaged unit, run: systemctl revert $name" >&2
  fi
  reload_units
  if ! systemd_runs; then return; fi
  if ! "$1" try-restart "$unit"; then
    echo "$name failed to restart, and systemd keeps retrying. To see why, run: journalctl -u $name" >&2
  elif systemctl --quiet is-enabled "$unit" 2>/dev/null && ! systemctl --quiet is-active "$unit"; then
    echo "$name is enabled but not running. To start it, run: systemctl start $name" >&2
  fi
}

# $1 is as above.
stop_unit() {
  if systemd_runs; then
    "$1" stop "$unit" || true
    systemctl reset-failed "$unit" 2>/dev/null || true
  fi
}

# Works without a running systemd.
disable_unit() {
  if command -v systemctl >/dev/null; then systemctl --no-reload --quiet disable "$unit" || true; fi
}
