"""The usual work of pyetcd (etcd-sdk-python), the kept fork of python-etcd3. It has no election."""
import os
import threading

import grpc
import pyetcd

password = os.environ.get("STORE_PASSWORD")
etcd = pyetcd.client(
    port=int(os.environ["STORE_PORT"]),
    ca_cert=os.environ["STORE_CA"],
    cert_cert=os.environ.get("STORE_CERT"),
    cert_key=os.environ.get("STORE_KEY"),
    user=password and "app",
    password=password,
)

print("put", etcd.put("/app/keys/a", "1").header.revision)
etcd.put("/app/keys/b", "2")
print("put over", etcd.put("/app/keys/a", "3", prev_kv=True).prev_kv.value)
for value, about in etcd.get_prefix("/app/keys/", sort_order="descend"):
    print("get", about.key, value, about.create_revision, about.mod_revision, about.version)
print("get nothing", etcd.get("/app/nothing"))
for _ in range(2):
    succeeded, answers = etcd.transaction(
        compare=[etcd.transactions.value("/app/keys/a") == "3", etcd.transactions.version("/app/keys/a") > 0],
        success=[etcd.transactions.put("/app/keys/a", "4")],
        failure=[etcd.transactions.get("/app/keys/a")],
    )
    print("txn", succeeded, len(answers))
print("delete", etcd.delete_prefix("/app/keys/").deleted)

events, cancel = etcd.watch_prefix("/app/keys/", start_revision=4)
etcd.put("/app/keys/c", "5")
for event in events:
    print("watch", type(event).__name__, event.key, event.value, event.mod_revision)
    if event.key == b"/app/keys/c":
        cancel()

lease = etcd.lease(60)
etcd.put("/app/leased", "x", lease=lease)
print("lease renewed", [answer.TTL for answer in lease.refresh()])
print("lease has", lease.granted_ttl, list(lease.keys))
lease.revoke()
print("lease revoked", etcd.get("/app/leased"), lease.remaining_ttl)
revision = etcd.put("/app/leased", "y", lease=etcd.lease(3)).header.revision
print("lease ran out", type(etcd.watch_once("/app/leased", start_revision=revision + 1)).__name__)


def lock():
    made = etcd.lock("unused")
    # Its locks are under /locks/, and this user has only /app/.
    made.key = "/app/lock"
    return made


second = lock()
waiting = threading.Thread(target=second.acquire, kwargs={"timeout": None})
with lock() as first:
    print("lock tried", first.is_acquired(), second.acquire(timeout=0))
    waiting.start()
waiting.join()
print("lock passed on", second.is_acquired(), second.release())

print("members", [member.name for member in etcd.members])
try:
    etcd.put("/other", "x")
except grpc.RpcError as error:
    print("refused:", error.code().name, error.details())
etcd.close()
