// @ts-nocheck: its package is fetched by `node test/interop/etcd-clients/run.ts` only.
// The usual work of npm's etcd3.
import { on, once } from "node:events";
import { readFileSync } from "node:fs";
import { Etcd3 } from "etcd3";

const { STORE_PORT, STORE_CA, STORE_CERT, STORE_KEY, STORE_PASSWORD } = process.env;
const read = (file) => file && readFileSync(file);
const client = new Etcd3({
  hosts: `https://localhost:${STORE_PORT}`,
  credentials: { rootCertificate: read(STORE_CA), certChain: read(STORE_CERT), privateKey: read(STORE_KEY) },
  auth: STORE_PASSWORD && { username: "app", password: STORE_PASSWORD },
});
const app = client.namespace("/app/");
const say = (...words) => console.log(words.join(" "));
const refused = (error) => say("refused:", error.constructor.name, error.message);

say("put", (await app.put("keys/a").value("1")).header.revision);
await app.put("keys/b").value("2");
say("put over", (await app.put("keys/a").value("3").getPrevious()).value);
for (const kv of (await app.getAll().prefix("keys/").sort("Key", "Descend").exec()).kvs)
  say("get", kv.key, kv.value, kv.create_revision, kv.mod_revision, kv.version);
say("get the past", await app.get("keys/a").revision(2).string());
for (const round of [1, 2]) {
  const txn = app.if("keys/a", "Value", "==", "3").then(app.put("keys/a").value("4")).else(app.get("keys/a"));
  say("txn", round, (await txn.commit()).succeeded);
}
say("delete", (await app.delete().prefix("keys/")).deleted);

const watcher = app.watch().prefix("keys/").startRevision("4").withPreviousKV().watcher();
const answers = on(watcher, "data");
await app.put("keys/c").value("5");
for await (const [{ events }] of answers) {
  for (const { type, kv, prev_kv } of events)
    say("watch", type, kv.key, `"${kv.value}" after "${prev_kv?.value ?? ""}"`);
  if (String(events.at(-1)?.kv.key) === "keys/c") break;
}

const lease = app.lease(6);
await lease.put("leased").value("x");
say("lease renewed", (await lease.keepaliveOnce()).TTL);
const lost = once(lease, "lost");
await client.leaseClient.leaseRevoke({ ID: await lease.grant() });
say("lease lost", (await lost)[0].constructor.name, await app.get("leased").exists());

await app.lock("lock").do(() => app.lock("lock").acquire().catch(refused));
say("lock passed on", await app.lock("lock").do(() => app.get("lock").exists()));

const election = app.election("scheduler");
const first = await election.campaign("first").wait();
const observer = await election.observe();
say("leader", await election.leader());
const second = election.campaign("second");
const elected = second.wait();
await second.getCampaignKey();
const changes = on(observer, "change");
await first.resign();
await elected;
for await (const [leader] of changes) if (leader === "second") break;
say("leader", observer.leader());
await second.resign();
say("resigned", (await election.leader()) === undefined);

const count = (memory) =>
  memory
    .get("count")
    .number()
    .then((value) => memory.put("count").value((value ?? 0) + 1));
await Promise.all(Array.from({ length: 10 }, () => app.stm({ retries: 100 }).transact(count)));
say("counted", await app.get("count").number());

await client.put("/other").value("x").exec().catch(refused);
await client.watch().key("/other").create().catch(refused);
// Its watch streams stay open after close().
process.stdout.write("", () => process.exit(0));
