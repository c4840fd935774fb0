import assert from "node:assert/strict";
import { test } from "node:test";
import type { AlarmResponse, StatusResponse } from "../../../store/proto/gen/rpc.ts";
import { eventually } from "../../support/process.ts";
import type { Connection } from "./connection.ts";
import { encodeRequest, type Method } from "./methods.ts";
import { Stores } from "./stores.ts";

const QUOTA_BYTES = 2 * 1024 * 1024;
const FULL = "etcdserver: mvcc: database space exceeded";
const key = Buffer.from("key");

/** Follows "Space quota" in etcd's maintenance guide, and common shortcuts. Returns what an operator would see. */
async function fillAndRecover(connection: Connection, limited: "dbSize" | "dbSizeInUse") {
  const call = (method: Method, request: object = {}) =>
    connection.call(method, [encodeRequest(method, request)], undefined);
  const outcome = async (method: Method, request: object = {}) => (await call(method, request)).text || "ok";
  const put = () => outcome("Put", { key, value: Buffer.alloc(50_000) });
  const status = async () => (await call("Status")).messages[0] as StatusResponse;
  const alarms = async () => ((await call("Alarm")).messages[0] as AlarmResponse).alarms;
  const disarm = async () => {
    for (const alarm of await alarms()) await call("Alarm", { action: 2, ...alarm });
  };
  const compact = async () =>
    outcome("Compact", { revision: (await status()).header?.revision, physical: true });
  const fill = async () => {
    // logstore also counts uncommitted backend writes, so the first alarm does not mean that the file is full.
    await eventually(
      async () => {
        await disarm();
        while ((await put()) === "ok");
        assert.ok((await status())[limited] > QUOTA_BYTES - 50_000);
      },
      { timeoutMs: 60_000 },
    );
  };

  await fill();
  const { errors, dbSizeQuota } = await status();
  const whenFull = {
    errors: errors.map((text) => text.replace(/\d+ +/, "ID ")),
    dbSizeQuota,
    put: await outcome("Put", { key }),
    grant: await outcome("LeaseGrant", { TTL: 100 }),
    read: await outcome("Range", { key }),
    delete: await outcome("DeleteRange", { key }),
  };
  await disarm();
  const disarmAlone = [await put(), (await alarms()).length];
  const guide = [
    await compact(),
    await outcome("Defragment"),
    (await status()).dbSize < QUOTA_BYTES / 4,
    await put(),
  ];
  await disarm();
  guide.push(await put(), (await status()).errors.length === 0);

  await fill();
  await compact();
  await disarm();
  return { whenFull, disarmAlone, guide, withoutDefrag: await put() };
}

test("a full store recovers as etcd does, and also without defrag", async () => {
  await using stores = await Stores.start({ flags: [`--quota-backend-bytes=${QUOTA_BYTES}`] });
  const [etcd, ours] = await Promise.all([
    fillAndRecover(stores.connections[0], "dbSize"),
    fillAndRecover(stores.connections[1], "dbSizeInUse"),
  ]);
  const same = {
    whenFull: {
      errors: ["memberID:ID alarm:NOSPACE"],
      dbSizeQuota: QUOTA_BYTES,
      put: FULL,
      grant: FULL,
      read: "ok",
      delete: "ok",
    },
    disarmAlone: [FULL, 1],
    guide: ["ok", "ok", true, FULL, "ok", true],
  };
  // See "quota" in explained.ts.
  assert.deepEqual(etcd, { ...same, withoutDefrag: FULL });
  assert.deepEqual(ours, { ...same, withoutDefrag: "ok" });
});
