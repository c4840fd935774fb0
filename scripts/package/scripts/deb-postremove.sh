# A purge can come long after the removal. By then a tarball or npm may have taken the package's place.
purge() {
  if [ -e "/usr/bin/$name" ] || [ -e "/usr/local/bin/$name" ]; then
    echo "Keeping $data, because another installation of $name exists." >&2
    return
  fi
  rm -f /etc/systemd/system/*.wants/"$unit"
  # If the directory is a mount point, it is emptied but not removed.
  rm -rf --one-file-system "$data" || true
}

if [ "$1" = purge ]; then purge; fi
case $1 in remove | purge) reload_units ;; esac
