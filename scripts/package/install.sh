#!/bin/sh
# Installs this directory into /usr/local as a systemd service. The programs in bin/ also run in place, without root.
#
#   ./install             install or upgrade; keeps an existing config, and restarts the service only if it is running
#   ./install --remove    stop the service and remove it, except for its config, data and user
#
# A copy of this script is installed in /usr/local/lib, so you do not need this directory to uninstall.
set -eu
@SHARED@
script=lib/$name/install

fail() {
  echo "$1" >&2
  exit "$2"
}

# Writes each file under a temporary name and renames it, so that a running program keeps its old files.
copy_files() {
  # If the disk is full, the old version stays intact and the temporary files are removed.
  trap 'for file in $files; do rm -f "$prefix/$file.new"; done' EXIT
  for file in $files; do
    mkdir -p "$prefix/${file%/*}"
    case $file in
    *.service) sed "s|/usr/bin/$name|$prefix/bin/$name|g" "$file" >"$prefix/$file.new" ;;
    "$script") cp install "$prefix/$file.new" ;;
    *) cp "$file" "$prefix/$file.new" ;;
    esac
    if [ -x "$file" ] || [ "$file" = "$script" ]; then chmod 755 "$prefix/$file.new"; else chmod 644 "$prefix/$file.new"; fi
  done
  for file in $files; do mv -f "$prefix/$file.new" "$prefix/$file"; done
}

# Removes the files of the previous installation that are not part of this one.
remove_others() {
  [ -f "$list" ] || return 0
  while read -r file; do
    echo "$files" | grep -qxF "$file" || rm -f "$prefix/$file"
  done <"$list"
}

install_all() {
  cd "$(dirname "$0")"
  [ -d bin ] || fail "Cannot install: this script is not in an unpacked tarball." 1
  # This unit would override the package's unit, so package upgrades would have no effect.
  [ ! -e "/usr/lib/$name/node" ] || fail "Cannot install: the $name package is already installed. Remove it first." 1
  "bin/$name" --version >/dev/null || fail "Cannot install: bin/$name does not run on this host." 1
  files=$(find bin lib share -type f && echo "$script")
  make_user
  copy_files
  remove_others
  echo "$files" >"$list"
  mkdir -p /etc/logagent
  for config in etc/logagent/*; do
    [ -e "/$config" ] || command install -m 640 -g "$name" "$config" "/$config"
  done
  make_data_folder
  restart_if_running systemctl
  echo "Installed $name in $prefix. For a first installation, edit /$config, then run: systemctl enable --now $name"
}

remove_all() {
  [ -f "$list" ] || fail "Cannot remove $name: it is not installed in $prefix." 1
  stop_unit systemctl
  disable_unit
  files=
  remove_others
  rm -rf "${prefix:?}/lib/$name" "${prefix:?}/share/doc/$name" "${prefix:?}/share/licenses/$name"
  reload_units
  echo "Removed $name. Kept /etc/logagent, $data and the user $name."
}

case $* in
"") action=install_all ;;
--remove) action=remove_all ;;
*) fail "Usage: $0 [--remove]" 2 ;;
esac
[ "$(id -u)" = 0 ] || fail "This script must be run as root. Without root, run bin/$name directly." 1
umask 022
$action
