# The config file is owned by the user's group, so the user must exist before the files are unpacked.
make_user
