import assert from "node:assert/strict";
import { test } from "node:test";
import type { StoreMessage } from "../../../../../console/protocol/store.ts";
import type { RequestContext } from "../../../../../console/server/http/module.ts";
import { storeModule } from "../../../../../console/server/store/store-module.ts";
import { ClientError } from "../../../../../store/client/client-error.ts";

const ENDPOINT = "http://127.0.0.1:2379";
const UNREACHABLE = new ClientError("Unreachable", "away", { detail: "", retryable: true });

/** Opens the store feed with a client that can call `memberList` but reaches no member's status. */
function open(memberList: () => Promise<unknown>): () => Promise<StoreMessage> {
  const unreachable = () => Promise.reject(UNREACHABLE);
  const context = {
    client: { memberList, status: unreachable, alarms: unreachable },
    clock: { monotonicMs: () => 0, wallMs: () => 0, sleep: async () => undefined },
    endpoints: [ENDPOINT],
    signal: new AbortController().signal,
  } as unknown as RequestContext;
  const messages = storeModule()
    .feeds?.store?.(context, { path: [], query: new URLSearchParams() })
    [Symbol.asyncIterator]();
  return async () => (await messages?.next())?.value;
}

test("the Store view opens during an outage, and shows the members once the store lists them", async () => {
  let members: object[] | undefined;
  const next = open(async () => (members ? { members } : Promise.reject(UNREACHABLE)));
  const [first] = (await next()).troubles;
  assert.equal(first?.problem, "All members are unreachable");
  assert.ok(first.next.includes(ENDPOINT));
  members = [{ id: 1n, name: "m1", clientUrls: [ENDPOINT], peerUrls: [], isLearner: false }];
  assert.equal((await next()).members[0]?.name, "m1");
  members = undefined;
  assert.equal((await next()).members[0]?.name, "m1");
});

test("the Store view does not mistake a missing permission for an outage", async () => {
  const denied = new ClientError("Rejected", "denied", {
    detail: "etcdserver: permission denied",
    retryable: false,
  });
  await assert.rejects(open(() => Promise.reject(denied))(), denied);
});
