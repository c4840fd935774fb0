// v2 discovery (`--discovery=URL`). etcd 3.4 is both the service and the reference for the registrations.
import assert from "node:assert/strict";
import { after, before, test } from "node:test";
import { StoreClient } from "../../../../store/client/client.ts";
import { type OldEtcd, startOldEtcd } from "../../../support/etcd/old-etcd.ts";
import { eventually } from "../../../support/process.ts";
import { launch, launchAll, newSlot, READY } from "../member-slots.ts";
import { idsOf, oneCluster, planOf, WAITING } from "./fixture.ts";

const { signal } = new AbortController();
let service: OldEtcd;

before(async () => {
  service = await startOldEtcd();
});
after(() => service[Symbol.asyncDispose]());

async function newUrl(
  token: string,
  size: string | undefined,
  { endpoint }: { readonly endpoint: string } = service,
): Promise<string> {
  const url = `${endpoint}/v2/keys/discovery/${token}`;
  if (size === undefined) return url;
  const response = await fetch(`${url}/_config/size`, {
    method: "PUT",
    body: new URLSearchParams({ value: size }),
  });
  assert.equal(response.status, 201);
  return url;
}

function untilRegistered(url: string, count: number): Promise<void> {
  return eventually(
    async () => {
      const { node } = (await (await fetch(url)).json()) as { node: { nodes?: unknown[] } };
      assert.equal(node.nodes?.length, count);
    },
    { timeoutMs: 30_000 },
  );
}

test("members discover each other by URL, including one that is stopped while waiting and restarts late", async () => {
  await using stack = new AsyncDisposableStack();
  const args = [`--discovery=${await newUrl("life", "2")}`];
  const [a, b] = await Promise.all([newSlot("a"), newSlot("b")] as const);
  const stopped = await launch("logstore", a, args, { readyLine: WAITING });
  assert.deepEqual(await stopped.stop(), { code: 0, signal: null });
  const second = stack.use(await launch("logstore", b, args));
  await eventually(() => fetch(`${b.endpoint}/livez`), { timeoutMs: 30_000 });
  const [first] = await launchAll("logstore", [a], { stack, args });
  await second.waitForLine(READY);
  await oneCluster([a, b]);

  // A member that lost its data is rejected, whether or not its peer is up to confirm that it has run.
  await first?.kill();
  await assert.rejects(planOf(a, args), /has already been bootstrapped/);
  await second.kill();
  await assert.rejects(planOf(a, args), /discovery: found duplicate id/);
});

test("a logstore and etcd 3.4 read each other's registration, and compute the same ids", async () => {
  const url = await newUrl("ids", "3");
  const own = planOf(await newSlot("a"), [`--discovery=${url}`]);
  await untilRegistered(url, 1);
  await using stack = new AsyncDisposableStack();
  const [old] = await Promise.all(
    ["b", "c"].map(async (name) => stack.use(await startOldEtcd({ name, discovery: url }))),
  );
  using client = StoreClient.create({ endpoints: [old?.endpoint ?? ""] });
  const { header, members } = await client.memberList({ signal });
  assert.deepEqual(idsOf(await own), { clusterId: header.clusterId, memberIds: members.map(({ id }) => id) });
});

test("a member that cannot be part of the initial cluster is rejected", async () => {
  const [a, b, c] = await Promise.all([newSlot("a"), newSlot("b"), newSlot("c")] as const);
  const flags = (url: string) => [`--discovery=${url}`];
  await assert.rejects(planOf(a, flags(await newUrl("none", undefined))), /discovery: size key not found/);
  await assert.rejects(planOf(a, flags(await newUrl("bad", "many"))), /discovery: size key is bad/);
  await assert.rejects(
    planOf(a, flags(`${service.endpoint}/elsewhere`)),
    /discovery: bad discovery endpoint/,
  );
  const url = await newUrl("two", "2");
  const first = planOf(a, flags(url));
  await untilRegistered(url, 1);
  await assert.rejects(planOf({ ...b, name: a.name }, flags(url)), /discovery: found duplicate name/);
  await assert.rejects(planOf({ ...a, name: b.name }, flags(url)), /discovery: found duplicate id/);
  assert.deepEqual(idsOf(await planOf(b, flags(url))), idsOf(await first));
  await assert.rejects(planOf(c, flags(url)), /discovery: cluster is full/);
  await untilRegistered(url, 2);
});

test("a logstore with --enable-v2 works as the discovery service", async () => {
  await using stack = new AsyncDisposableStack();
  const [own, a, b] = await Promise.all([newSlot("service"), newSlot("a"), newSlot("b")] as const);
  await launchAll("logstore", [own], { stack, args: ["--enable-v2"] });
  const url = await newUrl("own", "2", own);
  const first = planOf(a, [`--discovery=${url}`]);
  await untilRegistered(url, 1);
  assert.deepEqual(idsOf(await planOf(b, [`--discovery=${url}`])), idsOf(await first));
});
