import assert from "node:assert/strict";
import { test } from "node:test";
import { systemClock } from "../../../../../base/async/clock.ts";
import { LocalCalls } from "../../../../../store/server/rpc/local-calls.ts";
import type { AsUser } from "../../../../../store/server/v2/basic-auth.ts";
import { parseForm } from "../../../../../store/server/v2/core/form.ts";
import { changeJson, listingJson } from "../../../../../store/server/v2/core/json.ts";
import { type KeyMethod, parseKeyRequest } from "../../../../../store/server/v2/core/key-request.ts";
import { WHOLE_PREFIX } from "../../../../../store/server/v2/core/layout.ts";
import { planExpiry, planWrite } from "../../../../../store/server/v2/core/plan.ts";
import { V2Error } from "../../../../../store/server/v2/core/v2-error.ts";
import { Tree } from "../../../../../store/server/v2/tree.ts";
import { MemberFixture } from "../member-fixture.ts";

const NOW_MS = 1_000_000;
const OPTIONS = { clock: { ...systemClock, wallMs: () => NOW_MS }, txnOpsMax: 128 };
const STARTS = ["PUT /other", "PUT /x value=old&ttl=0", "PUT /x dir=true&ttl=0"];
const WRITES = [
  "PUT /x value=new",
  "PUT /x dir=true",
  "PUT /x value=swapped&prevValue=old",
  "PUT /x prevExist=true&refresh=true&ttl=9",
  "PUT /x refresh=true&ttl=8",
  "PUT /x/y value=below",
  "POST /x value=next",
  "DELETE /x dir=true",
  "DELETE /x recursive=true",
  "EXPIRE /x",
];

/** Runs a request, and returns its response or error code. An expiry returns "". */
async function execute(line: string, asUser: AsUser): Promise<string> {
  const [method, path = "", query = ""] = line.split(" ");
  const tree = new Tree(asUser, OPTIONS);
  const writing = { path, needsChildren: true, deadlineMs: Number.POSITIVE_INFINITY };
  if (method === "EXPIRE") {
    await tree.write({ ...writing, plan: (view) => planExpiry({ path, expiresMs: NOW_MS }, view, NOW_MS) });
    return "";
  }
  const request = parseKeyRequest(method as KeyMethod, path, parseForm([query]));
  assert.ok(request.kind !== "get" && request.kind !== "wait");
  try {
    return changeJson(await tree.write({ ...writing, plan: (view) => planWrite(request, view, NOW_MS) }));
  } catch (error) {
    if (error instanceof V2Error) return error.code;
    throw error;
  }
}

test("Tree.write() is serializable with a write that lands between its read and its transaction [slow]", async () => {
  await using fixture = await MemberFixture.open();
  const calls = new LocalCalls(fixture.services.table, {
    metadata: new Map(),
    peer: "test",
    signal: new AbortController().signal,
  });
  const plain: AsUser = (call) => call(calls);
  /** Returns the response and the resulting tree, with indexes relative to the start. */
  const outcomeOf = async (start: string, play: () => Promise<string>) => {
    const base = (await calls.deleteRange(WHOLE_PREFIX)).header?.revision ?? 0;
    await execute(start, plain);
    const response = await play();
    const listing = await new Tree(plain, OPTIONS).get({
      kind: "get",
      path: "",
      isRecursive: true,
      needsQuorum: false,
    });
    return `${response}${listingJson(listing, NOW_MS)}`
      .replace(/\d{20}/g, "name")
      .replace(/(?<=Index":)\d+/g, (index) => `${Number(index) - base}`);
  };
  let races = 0;
  for (const start of STARTS) {
    for (const [slow, quick] of WRITES.flatMap((one) => WRITES.map((other) => [one, other] as const))) {
      let count = 0;
      const overtaken: AsUser = async (call) => {
        count += 1;
        if (count === 2) await execute(quick, plain);
        return call(calls);
      };
      const raced = await outcomeOf(start, () => execute(slow, overtaken));
      // The write was rejected after its read, so there was no race.
      if (count === 1) continue;
      races += 1;
      const serial = await outcomeOf(start, () => execute(quick, plain).then(() => execute(slow, plain)));
      assert.equal(raced, serial, `after ${start}, ${quick} overtakes ${slow}`);
    }
  }
  assert.equal(races, 190);
});
