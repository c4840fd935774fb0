import assert from "node:assert/strict";
import { test } from "node:test";
import { etcdctl, etcdutl } from "../../support/etcd/etcd.ts";
import { logctl } from "../../unit/ctl/run-logctl.ts";
import { type MemberSlot, newFile, newSlot, snapshot, succeeded } from "./backup-fixture.ts";

const QUICK = ["--heartbeat-interval=20", "--election-timeout=200", "--bcrypt-cost=4"];
const SETUP = [
  "put /a/1 one",
  "user add root:secret",
  "user grant-role root root",
  "user add ann:hers",
  "role add reader",
  "role grant-permission reader read /a/ --prefix",
  "user grant-role ann reader",
  "auth enable",
];

async function assertPermissions({ endpoint }: MemberSlot): Promise<void> {
  assert.equal(succeeded(await etcdctl(["get", "/a/1", "--user=ann:hers"], { endpoint })), "/a/1\none\n");
  assert.match(
    (await etcdctl(["put", "/a/1", "x", "--user=ann:hers"], { endpoint })).stderr,
    /permission denied/,
  );
  assert.match((await etcdctl(["get", "/a/1"], { endpoint })).stderr, /user name is empty/);
}

test("a restored snapshot keeps auth enabled, with its users and permissions", async () => {
  const [origin, ours, back] = [await newSlot(), await newSlot(), await newSlot()];
  const [file, second] = [newFile(), newFile()];
  await using _origin = await origin.start("etcd", QUICK);
  for (const line of SETUP) succeeded(await etcdctl(line.split(" "), { endpoint: origin.endpoint }));
  const denied = await logctl(["snapshot", "save", file, "--user=ann:hers"], { endpoint: origin.endpoint });
  assert.match(denied.stderr, /permission denied/);
  await snapshot("save", file, "--user=root:secret", `--endpoints=${origin.endpoint}`);
  const restored = await logctl(["snapshot", "restore", file, ...ours.flags]);
  assert.equal(restored.code, 0, restored.stderr);
  await using _store = await ours.start("logstore");
  await assertPermissions(ours);
  await snapshot("save", second, "--user=root:secret", `--endpoints=${ours.endpoint}`);
  succeeded(await etcdutl(["snapshot", "restore", second, ...back.flags]));
  await using _back = await back.start("etcd", QUICK);
  await assertPermissions(back);
});
