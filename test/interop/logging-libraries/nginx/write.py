"""Has nginx log each line of the input, as a header of a request, and rotates as its manual says: rename, then USR1."""
import http.client
import os
import signal
import socket
import subprocess
import sys
import tempfile
import time

CONFIG = """
daemon off; master_process off; pid {home}/pid; error_log {home}/error.log;
events {{}}
http {{
  client_body_temp_path {home}/body; proxy_temp_path {home}/proxy; fastcgi_temp_path {home}/fastcgi;
  uwsgi_temp_path {home}/uwsgi; scgi_temp_path {home}/scgi;
  log_format line $http_line;
  server {{ listen unix:{home}/socket; access_log {logs}/access.log line; keepalive_requests 1000000; location / {{ return 204; }} }}
}}
"""


class UnixConnection(http.client.HTTPConnection):
    def connect(self):
        self.sock = socket.socket(socket.AF_UNIX)
        self.sock.connect(self.host)


def wait_for(path, server):
    while not os.path.exists(path):
        if server.poll() is not None:
            sys.exit("nginx has ended")
        time.sleep(0.01)


def rotate(live, keep, server):
    for number in range(keep, 0, -1):
        older = f"{live}.{number}"
        if os.path.exists(older):
            os.replace(older, f"{live}.{number + 1}")
    if os.path.exists(f"{live}.{keep + 1}"):
        os.remove(f"{live}.{keep + 1}")
    os.rename(live, f"{live}.1")
    server.send_signal(signal.SIGUSR1)
    wait_for(live, server)


logs, keep, limit = os.environ["LOGS"], int(os.environ["KEEP"]), int(os.environ["BYTES"])
live = f"{logs}/access.log"
with tempfile.TemporaryDirectory() as home:
    with open(f"{home}/nginx.conf", "w") as config:
        config.write(CONFIG.format(home=home, logs=logs))
    server = subprocess.Popen(["nginx", "-e", f"{home}/error.log", "-p", home, "-c", f"{home}/nginx.conf"])
    # The socket has its name before it listens. The pid file comes after that.
    wait_for(f"{home}/pid", server)
    connection = UnixConnection(f"{home}/socket")
    for line in sys.stdin:
        connection.request("GET", "/", headers={"Host": "app", "Line": line.rstrip("\n")})
        connection.getresponse().read()
        if os.path.getsize(live) >= limit:
            rotate(live, keep, server)
    connection.close()
    server.send_signal(signal.SIGQUIT)
    sys.exit(server.wait())
