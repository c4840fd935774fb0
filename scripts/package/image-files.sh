#!/bin/sh
# Unpacks the agent's and the store's tarball into a folder, which becomes the image's /usr/local.
#   image-files.sh FOLDER TARBALL...
set -eu
umask 022
folder=$1
shift
mkdir -p "$folder"
for tarball; do tar -xf "$tarball" -C "$folder" --strip-components=1 --no-same-owner; done
cd "$folder"
rm -r install etc lib/systemd
# Both tarballs bundle the same Node, so keep one copy. Health checks need it on the PATH.
ln -sf ../logagent/node lib/logstore/node
ln -s ../lib/logagent/node bin/node
