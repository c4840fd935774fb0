# The config belongs to the user's group, so the user comes before the files.
make_user
