# The config belongs to the user's group, so the user comes before the files.
case $1 in install | upgrade) make_user ;; esac
