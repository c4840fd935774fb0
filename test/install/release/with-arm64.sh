#!/bin/bash
# Runs a command in namespaces where arm64 programs start under qemu-user. It needs root on x64.
#   with-arm64.sh QEMU_FOLDER COMMAND...      QEMU_FOLDER holds the unpacked package qemu-user-static
# Since Linux 6.7 a user namespace can have its own binfmt_misc, so the host's handlers stay as they are.
set -euo pipefail

if [ "$1" = --inside ]; then
  mount -t binfmt_misc none /proc/sys/fs/binfmt_misc
  sed "s|:/usr/|:$2/usr/|" "$2/usr/lib/binfmt.d/qemu-aarch64.conf" >/proc/sys/fs/binfmt_misc/register
  exec "${@:3}"
fi

# Packages create users, so every ID is mapped to itself. Only a process outside the namespace may write such a map.
coproc HOLDER { exec unshare --user sh -c 'echo; read -r _'; }
read -r <&"${HOLDER[0]}"
for map in uid_map gid_map; do echo '0 0 4294967295' >"/proc/$HOLDER_PID/$map"; done
exec 9<"/proc/$HOLDER_PID/ns/user"
echo >&"${HOLDER[1]}"
wait
exec nsenter --user=/proc/self/fd/9 unshare --mount --pid --kill-child --mount-proc "$0" --inside "$@"
