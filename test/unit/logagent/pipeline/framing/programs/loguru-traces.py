"""Logs by Loguru, the traces that it lays out itself. Behind each record stands a line with the record separator."""

import sys

from loguru import logger


def fail(text):
    raise ValueError(text)


def chained(text):
    try:
        fail(text)
    except ValueError as error:
        raise KeyError("behind it") from error


logger.remove()
logger.add(sys.stdout)
for trouble in (fail, chained):
    for text in ("no connection", "select 1\n  from t\n\nwhere a"):
        try:
            trouble(text)
        except Exception:
            logger.exception("request failed")
            print("\x1e", flush=True)
