import assert from "node:assert/strict";
import { test } from "node:test";
import { systemClock } from "../../../../../base/async/clock.ts";
import { applyDraft } from "../../../../../console/server/change/apply-draft.ts";
import { WorkThrottle } from "../../../../../console/server/change/work-throttle.ts";
import type { RequestContext } from "../../../../../console/server/http/module.ts";

test("applyDraft() validates a draft through the throttle", async (t) => {
  const empty = async () => ({ header: { revision: 1 }, kvs: [], responses: [] });
  const client = { range: empty, txn: empty };
  const detach = () => ({ ...context, [Symbol.dispose]: () => undefined });
  const context: RequestContext = {
    client,
    prefix: "/logagent",
    clock: systemClock,
    signal: t.signal,
    detach,
  } as unknown as RequestContext;
  const throttle = new WorkThrottle();
  const run = t.mock.method(throttle, "run");
  const draft = { target: { kind: "group", name: "web" }, text: "- path: /a.log\n" } as const;
  const refusal = { code: "invalid", message: /"topic"/ };
  await assert.rejects(
    applyDraft(context, { ...draft, seen: null, reason: "", pace: null }, throttle),
    refusal,
  );
  assert.equal(run.mock.callCount(), 1);
  await assert.rejects(async () => run.mock.calls[0]?.result, refusal);
});
