make_user() {
  getent group "$name" >/dev/null || groupadd --system "$name"
  getent passwd "$name" >/dev/null ||
    useradd --system --gid "$name" --home-dir "/var/lib/$name" --shell /usr/sbin/nologin "$name"
}
