"""Logs each line of the input by a handler of Python's own library. MODE: size or time."""
import logging.handlers
import os
import sys

live = os.path.join(os.environ["LOGS"], "app.log")
keep = int(os.environ["KEEP"])
if os.environ["MODE"] == "size":
    handler = logging.handlers.RotatingFileHandler(live, maxBytes=int(os.environ["BYTES"]), backupCount=keep)
else:
    handler = logging.handlers.TimedRotatingFileHandler(live, when="S", interval=1, backupCount=keep)
log = logging.getLogger("app")
log.setLevel(logging.INFO)
log.addHandler(handler)
for line in sys.stdin:
    log.info("%s", line.rstrip("\n"))
