import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { VOLUME_FEATURE } from "../../../../../conf/diagnostics/agent-status.ts";
import { TOP_FEED, type TopMessage } from "../../../../../console/protocol/top.ts";
import type { RequestContext, ViewParams } from "../../../../../console/server/http/module.ts";
import { topModule } from "../../../../../console/server/top/top-module.ts";
import type { Transaction } from "../../../../../store/client/types.ts";
import { keyValue, statusOf } from "../../../ctl/fleet/status-fixture.ts";

/** A console in virtual time, with 2,000 hosts of which five are in the group `few`. */
function startConsole() {
  const seen = { nowMs: 0, listings: 0 };
  const kvs = Array.from({ length: 2_000 }, (_, n) =>
    keyValue(
      `/logagent/h${n}/status`,
      statusOf({ ip: `h${n}`, features: [VOLUME_FEATURE], groups: n < 5 ? ["few"] : [] }),
      1,
    ),
  );
  const client = {
    range: async () => {
      seen.listings += 1;
      return { header: { revision: 1 }, kvs, more: false };
    },
    txn: async ({ success = [] }: Transaction) => ({
      responses: success.flatMap((one) =>
        one.kind === "range"
          ? { kind: "range", kvs: [{ ...keyValue(String(one.key), { rows: [] }, 2), version: 2 }] }
          : [],
      ),
    }),
    leaseGrant: async () => ({ id: 7n }),
    leaseRevoke: async () => undefined,
  };
  const clock = {
    monotonicMs: () => seen.nowMs,
    wallMs: () => 0,
    sleep: async (ms: number) => (seen.nowMs += ms),
  };
  const context = { client, clock, endpoints: [], prefix: "/logagent", signal: new AbortController().signal };
  const feed = topModule().feeds?.[TOP_FEED] ?? assert.fail();
  const open = (query: string) =>
    feed(
      context as unknown as RequestContext,
      { query: new URLSearchParams(query) } as ViewParams,
    ) as AsyncGenerator<TopMessage, undefined>;
  return { seen, open };
}

suite("the Top feed", () => {
  test("refreshes a small group at the pace of its size, and lists the fleet at the pace of the fleet's", async () => {
    const { seen, open } = startConsole();
    const page = open("group=few");
    for (let round = 0; round < 15; round++) await page.next();
    assert.deepEqual(seen, { nowMs: 30_000, listings: 2 });
  });

  test("divides the load limit between the open pages [slow]", async () => {
    const { open } = startConsole();
    const [first, second] = [open(""), open("by=host")];
    assert.partialDeepStrictEqual((await first.next()).value, { everyMs: 20_000 });
    assert.partialDeepStrictEqual((await second.next()).value, { everyMs: 40_000 });
    await first.return(undefined);
    assert.partialDeepStrictEqual((await second.next()).value, { everyMs: 20_000 });
  });

  test("announces the wait after many clicks on a large fleet, and doesn't delay a small group [slow]", async () => {
    const { seen, open } = startConsole();
    let message: TopMessage | undefined;
    for (let clicks = 0; clicks < 40 && message?.kind !== "waiting"; clicks++)
      for await (message of open("")) break;
    assert.deepEqual(message, { kind: "waiting", waitMs: 20_000 });
    const openedAtMs = seen.nowMs;
    assert.partialDeepStrictEqual((await open("group=few").next()).value, { everyMs: 2_000 });
    assert.equal(seen.nowMs - openedAtMs, 2_000);
  });
});
