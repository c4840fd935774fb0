import assert from "node:assert/strict";
import { test } from "node:test";
import { systemClock } from "../../../../../base/async/clock.ts";
import { KeyValue } from "../../../../../store/proto/gen/kv.ts";
import { type TxnRequest, TxnResponse } from "../../../../../store/proto/gen/rpc.ts";
import type { Replica } from "../../../../../store/replica/replica.ts";
import type { LocalCalls } from "../../../../../store/server/rpc/local-calls.ts";
import { FIELDS_MAX, parseForm } from "../../../../../store/server/v2/core/form.ts";
import { parseKeyRequest } from "../../../../../store/server/v2/core/key-request.ts";
import {
  DEPTH_MAX,
  deadlineKey,
  deadlineOf,
  PATH_BYTES_MAX,
} from "../../../../../store/server/v2/core/layout.ts";
import { runExpiry } from "../../../../../store/server/v2/expiry.ts";
import { Tree } from "../../../../../store/server/v2/tree.ts";
import { recordedLog } from "../../../../support/fakes/recorded-log.ts";

test("parseForm() refuses more fields than its limit", () => {
  const fields = (count: number) => Array.from({ length: count }, (_, at) => `${at}=1`).join("&");
  assert.equal(parseForm([fields(FIELDS_MAX)]).size, FIELDS_MAX);
  assert.throws(() => parseForm([fields(FIELDS_MAX + 1)]), { code: "BadForm" });
});

test("parseKeyRequest() refuses a key that is too long, and counts the name that a POST adds", () => {
  const longest = "/".padEnd(PATH_BYTES_MAX, "a");
  assert.equal(parseKeyRequest("PUT", longest, new Map()).kind, "set");
  assert.throws(() => parseKeyRequest("GET", `${longest}a`, new Map()), { code: "BadField" });
  assert.throws(() => parseKeyRequest("POST", longest.slice(0, -1), new Map()), { code: "BadField" });
});

// Any v3 client with write permission on the prefix can create such an entry.
test("deadlineOf() ignores paths that the API cannot have written", () => {
  const pathOf = (path: string) => deadlineOf(deadlineKey({ path, expiresMs: 1 }))?.path;
  for (const path of ["/a", "/a\n/b", "/a".repeat(DEPTH_MAX), "/".padEnd(PATH_BYTES_MAX, "a")])
    assert.equal(pathOf(path), path);
  for (const path of [
    "",
    "/",
    "/a/",
    "/a//b",
    "/a".repeat(DEPTH_MAX + 1),
    "/".padEnd(PATH_BYTES_MAX + 1, "a"),
  ])
    assert.equal(pathOf(path), undefined);
});

test("runExpiry() reads a deep node without its ancestors", async () => {
  const key = deadlineKey({ path: "/a".repeat(100), expiresMs: 1 });
  const stopping = new AbortController();
  const kinds: unknown[][] = [];
  const txn = async ({ success }: TxnRequest) => {
    kinds.push(success.map(({ request }) => request?.$case));
    stopping.abort();
    const kvs = kinds.length === 1 ? [KeyValue.fromPartial({ key })] : [];
    const responses = [{ response: { $case: "responseRange", value: { kvs } } } as const];
    return TxnResponse.fromPartial({ succeeded: true, responses });
  };
  const clock = systemClock;
  await runExpiry({
    tree: new Tree((call) => call({ txn } as unknown as LocalCalls), { clock, txnOpsMax: 128 }),
    replica: { status: { role: "leader", leader: 1n, isLearner: false } as Replica["status"] },
    clock,
    logger: recordedLog().log,
    requestTimeoutMs: 60_000,
    signal: stopping.signal,
  });
  assert.deepEqual(kinds, [["requestRange"], ["requestRange"], ["requestDeleteRange"]]);
});
