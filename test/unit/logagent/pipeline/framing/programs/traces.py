"""Logs what goes wrong in the ways that Python has. Behind each record stands a line with the record separator."""

import asyncio
import logging
import subprocess
import sys
import threading
import traceback
import warnings

sys.stderr = sys.stdout
log = logging.getLogger("shop")
formats = {
    "time": "%(asctime)s %(levelname)s %(message)s",
    "basic": logging.BASIC_FORMAT,
    "bare": "%(message)s",
}


def end():
    print("\x1e", flush=True)


def fail(error):
    raise error


def noted():
    error = ValueError("no such key")
    error.add_note("first note\nof two lines")
    error.add_note("")
    error.add_note("last note")
    fail(error)


def grouped():
    errors = []
    for error in (ValueError("one\ntwo\n\nfour"), TypeError("plain")):
        try:
            fail(error)
        except Exception as caught:
            caught.add_note("a note\n\nof three lines")
            errors.append(caught)
    try:
        fail(ExceptionGroup("inner", errors))
    except ExceptionGroup as inner:
        fail(ExceptionGroup("outer\ngroup", [inner, KeyError("k")]))


def chained(deep):
    try:
        deep()
    except Exception as error:
        raise RuntimeError("behind it") from error


def during():
    try:
        noted()
    except ValueError:
        {}["missing"]


async def tasks():
    async with asyncio.TaskGroup() as group:
        group.create_task(asyncio.to_thread(noted))


def endless(n):
    return endless(n + 1)


troubles = {
    "text": lambda: fail(ValueError("x")),
    "no text": lambda: fail(ValueError()),
    "lines": lambda: fail(ValueError("select 1\n  from t\n\nwhere a")),
    "notes": noted,
    "group": grouped,
    "cause": lambda: chained(noted),
    "cause of causes": lambda: chained(lambda: chained(grouped)),
    "context": during,
    "syntax": lambda: compile("a = (\nb c", "shop.cfg", "exec"),
    "indentation": lambda: compile("x = 1\n  y = 2", "shop.cfg", "exec"),
    "tasks": lambda: asyncio.run(tasks()),
    "recursion": lambda: endless(0),
}

warned = {
    "text": lambda: warnings.warn("old"),
    "lines": lambda: warnings.warn("old:\nuse another\n  one", DeprecationWarning),
    "no source": lambda: warnings.warn_explicit("old", FutureWarning, "/srv/gone.py", 3),
}

handler = logging.StreamHandler(sys.stdout)
log.addHandler(handler)
log.propagate = False
logging.getLogger("py.warnings").addHandler(handler)
warnings.simplefilter("always")
for name in ("time", "basic"):
    handler.setFormatter(logging.Formatter(formats[name]))
    for trouble in troubles.values():
        try:
            trouble()
        except Exception:
            log.exception("request failed")
            end()
            log.exception("query failed:\nselect 1\n  from t")
            end()
            log.warning("where", exc_info=True, stack_info=True)
            end()
            log.error(traceback.format_exc().rstrip("\n"))
            end()
    log.error("where is it", stack_info=True)
    end()
    log.error("never raised", exc_info=KeyError("k"))
    end()
    logging.captureWarnings(True)
    for warn in warned.values():
        warn()
        end()
    logging.captureWarnings(False)

print("\x1d")
warnings.warn("old")
end()
# What nobody logs: the runtime prints it.
thread = threading.Thread(target=fail, args=(ValueError("in a thread"),))
thread.start()
thread.join()
end()
for program in (
    "raise ValueError('uncaught')",
    "raise ExceptionGroup('uncaught', [ValueError('a\\nb'), KeyError('k')])",
    "def f(:",
    "import faulthandler, os; faulthandler.enable(); os.kill(os.getpid(), 11)",
):
    print(subprocess.run([sys.executable, "-c", program], stderr=subprocess.PIPE, text=True).stderr, end="")
    end()
