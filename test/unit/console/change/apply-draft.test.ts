import assert from "node:assert/strict";
import { test } from "node:test";
import { systemClock } from "../../../../base/async/clock.ts";
import { applyDraft } from "../../../../console/server/change/apply-draft.ts";
import { Breather } from "../../../../console/server/change/work-throttle.ts";
import type { RequestContext } from "../../../../console/server/http/module.ts";

test("applyDraft() judges a draft in its turn at the breather", async (t) => {
  const empty = async () => ({ header: { revision: 1 }, kvs: [], responses: [] });
  const client = { range: empty, txn: empty };
  const keep = () => ({ ...context, [Symbol.dispose]: () => undefined });
  const context: RequestContext = {
    client,
    prefix: "/logagent",
    clock: systemClock,
    signal: t.signal,
    keep,
  } as unknown as RequestContext;
  const breather = new Breather();
  const run = t.mock.method(breather, "run");
  const draft = { target: { kind: "group", name: "web" }, text: "- path: /a.log\n" } as const;
  const refusal = { code: "invalid", message: /"topic"/ };
  await assert.rejects(
    applyDraft(context, { ...draft, seen: null, reason: "", pace: null }, breather),
    refusal,
  );
  assert.equal(run.mock.callCount(), 1);
  await assert.rejects(async () => run.mock.calls[0]?.result, refusal);
});
