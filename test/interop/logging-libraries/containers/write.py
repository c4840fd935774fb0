"""Writes the lines of the input as a container runtime does, and rotates as that does. MODE: "docker" (json-file), or "kubelet"."""
import gzip
import json
import os
import shutil
import sys
import time

LINE_BYTES = 100
logs, mode, keep = os.environ["LOGS"], os.environ["MODE"], int(os.environ["KEEP"])
lines_kept = int(os.environ["BYTES"]) // LINE_BYTES


def row(number, line):
    moment = f"2026-01-01T00:00:00.{number * 10 + 1:09}Z"
    if mode == "docker":
        return json.dumps({"log": line, "stream": "stdout", "time": moment}, separators=(",", ":")) + "\n"
    return f"{moment} stdout F {line}"


def rotate_docker(live):
    """daemon/logger/loggerutils: the numbers move up, and the live file becomes the first."""
    for number in range(keep, 1, -1):
        if os.path.exists(f"{live}.{number - 1}"):
            os.replace(f"{live}.{number - 1}", f"{live}.{number}")
    os.rename(live, f"{live}.1")


def rotate_kubelet(live):
    """pkg/kubelet/logs: the live file gets its time, and all but the newest of these are compressed."""
    # The clock of strftime lags by a tick. Right at the second, a name would come twice, and overwrite a generation.
    time.sleep(1.05 - time.time() % 1)
    rotated = sorted(name for name in os.listdir(logs) if name.startswith(os.path.basename(live) + "."))
    for name in rotated[: max(0, len(rotated) - keep)]:
        os.remove(os.path.join(logs, name))
    for path in (os.path.join(logs, name) for name in rotated[-keep:] if not name.endswith(".gz")):
        with open(path, "rb") as plain, gzip.open(f"{path}.tmp", "wb") as packed:
            shutil.copyfileobj(plain, packed)
        os.rename(f"{path}.tmp", f"{path}.gz")
        os.remove(path)
    os.rename(live, f"{live}.{time.strftime('%Y%m%d-%H%M%S')}")


live = os.path.join(logs, "0123abcd-json.log" if mode == "docker" else "0.log")
out = open(live, "a")
for number, line in enumerate(sys.stdin, 1):
    out.write(row(number, line))
    out.flush()
    if number % lines_kept == 0:
        out.close()
        (rotate_docker if mode == "docker" else rotate_kubelet)(live)
        out = open(live, "a")
