#!/bin/sh
# Installs this folder as a service, into /usr/local. The programs in bin/ also run where they are, without this and without root.
#
#   ./install             installs or updates; it starts nothing new, and keeps the config that is there
#   ./install --remove    stops the service, and removes all but its config, its data and its user
#
# A copy of this script is installed in /usr/local/lib, so that a removal does not need this folder.
set -eu
@SHARED@
script=lib/$name/install

fail() {
  echo "$1" >&2
  exit "$2"
}

# Each file is made anew and then takes the place of the old one, which a program that runs keeps.
copy_files() {
  # A full disk leaves the old version as it was, and no part of the new one.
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

# Removes what the last run has installed and this one has not.
remove_others() {
  [ -f "$list" ] || return 0
  while read -r file; do
    echo "$files" | grep -qxF "$file" || rm -f "$prefix/$file"
  done <"$list"
}

install_all() {
  cd "$(dirname "$0")"
  [ -d bin ] || fail "Nothing is installed, because this script is not in an unpacked tarball." 1
  # Our unit would hide that of the package, and its updates would then change nothing.
  [ ! -e "/usr/lib/$name/node" ] || fail "Nothing is installed, because the package $name is. Remove it first." 1
  "bin/$name" --version >/dev/null || fail "Nothing is installed, because bin/$name does not run on this machine." 1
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
  echo "$name is in $prefix. If it is new: edit /$config, then run: systemctl enable --now $name"
}

remove_all() {
  [ -f "$list" ] || fail "Nothing is removed, because $name is not installed in $prefix." 1
  stop_unit systemctl
  disable_unit
  files=
  remove_others
  rm -rf "${prefix:?}/lib/$name" "${prefix:?}/share/doc/$name" "${prefix:?}/share/licenses/$name"
  reload_units
  echo "$name is removed. /etc/logagent, $data and the user $name stay."
}

case $* in
"") action=install_all ;;
--remove) action=remove_all ;;
*) fail "Usage: $0 [--remove]" 2 ;;
esac
[ "$(id -u)" = 0 ] || fail "This needs root. Without root, run bin/$name where it is." 1
umask 022
$action
