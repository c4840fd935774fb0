"""Writes the lines of the input to a file that logrotate rotates. MODE: its directives, with commas between them."""
import os
import subprocess
import sys
import tempfile
import time

logs, limit, directives = os.environ["LOGS"], int(os.environ["BYTES"]), os.environ["MODE"].split(",")
live = os.path.join(logs, "app.log")
with tempfile.TemporaryDirectory() as home:
    config = os.path.join(home, "logrotate.conf")
    with open(config, "w") as file:
        file.write("\n".join([f"{live} {{", f"rotate {os.environ['KEEP']}", *directives, "}", ""]))
    os.chmod(config, 0o600)
    out = open(live, "a")
    for line in sys.stdin:
        out.write(line)
        out.flush()
        if os.path.getsize(live) < limit:
            continue
        subprocess.run(["logrotate", "--force", "--state", os.path.join(home, "state"), config], check=True)
        if "dateext" in directives:
            # Names go by the second, of a clock that is some milliseconds behind.
            time.sleep(1.05 - time.time() % 1)
        if "copytruncate" not in directives:
            out.close()
            out = open(live, "a")
