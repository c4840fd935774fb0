"""Runs the statements of the input in ClickHouse, and prints the rows of the last one as JSON.

The last one waits until the table has the record whose `pos` is the argument.
"""
import sys
import time

from chdb.session import Session

*statements, query = sys.stdin.read().strip().removesuffix(";").split(";")
with Session("data") as session:
    for statement in statements:
        session.query(statement)
    while not session.query(f"SELECT 1 FROM logs WHERE pos = '{sys.argv[1]}'").bytes():
        errors = session.query("SELECT arrayJoin(exceptions.text) FROM system.kafka_consumers").bytes()
        if errors:
            sys.exit(errors.decode(errors="replace"))
        time.sleep(0.2)
    sys.stdout.buffer.write(session.query(query, "JSONEachRow").bytes())
