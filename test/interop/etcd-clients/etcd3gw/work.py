"""The usual work of OpenStack's etcd3gw, which speaks JSON to the gateway. It has no election."""
import json
import os

import etcd3gw
from etcd3gw.exceptions import Etcd3Exception

etcd = etcd3gw.client(port=int(os.environ["STORE_PORT"]), protocol="https", ca_cert=os.environ["STORE_CA"])
# Variables of the machine would name a proxy, or other authorities.
etcd.session.trust_env = False


def refused(call):
    try:
        call()
    except Etcd3Exception as error:
        print("refused:", type(error).__name__, json.loads(error.detail_text))


refused(lambda: etcd.get("/app/keys/a"))
login = {"name": "app", "password": os.environ["STORE_PASSWORD"]}
etcd.session.headers["Authorization"] = etcd.post(etcd.get_url("/auth/authenticate"), json=login)["token"]

print("put", etcd.put("/app/keys/a", "1"), etcd.put("/app/keys/b", "2"), etcd.put("/app/keys/a", "3"))
for value, about in etcd.get_prefix("/app/keys/", sort_order="descend"):
    print("get", value, sorted(about.items()))
print("get nothing", etcd.get("/app/nothing"))
print("txn", etcd.replace("/app/keys/a", "3", "4"), etcd.replace("/app/keys/a", "3", "4"), etcd.create("/app/keys/a", "5"))
print("delete", etcd.delete_prefix("/app/keys/"), etcd.delete("/app/keys/a"))

events, cancel = etcd.watch_prefix("/app/keys/", start_revision=4)
etcd.put("/app/keys/c", "5")
for event in events:
    print("watch", event.get("type"), sorted(event["kv"].items()))
    if event["kv"]["key"] == b"/app/keys/c":
        cancel()

lease = etcd.lease(60)
etcd.put("/app/leased", "x", lease=lease)
print("lease renewed", lease.refresh())
print("lease has", lease.keys())
print("lease revoked", lease.revoke(), etcd.get("/app/leased"), lease.ttl(), lease.refresh())


def lock():
    made = etcd.lock("unused")
    # Its locks are under /locks/, and this user has only /app/.
    made.key = "/app/lock"
    return made


second = lock()
with lock() as first:
    print("lock tried", first.is_acquired(), second.acquire())
print("lock passed on", second.acquire(), second.release())

print("members", [member["name"] for member in etcd.members()])
refused(lambda: etcd.put("/other", "x"))
