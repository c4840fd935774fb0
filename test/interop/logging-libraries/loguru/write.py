"""Logs each line of the input by loguru. MODE: "gz" compresses what is rotated."""
import os
import sys

from loguru import logger

logger.remove()
logger.add(
    os.path.join(os.environ["LOGS"], "app.log"),
    format="{message}",
    rotation=int(os.environ["BYTES"]),
    retention=int(os.environ["KEEP"]),
    compression=os.environ["MODE"] or None,
)
for line in sys.stdin:
    logger.info("{}", line.rstrip("\n"))
