import assert from "node:assert/strict";
import { test } from "node:test";
import { differenceText } from "../../../../../ctl/fleet/rollout/history/history-text.ts";

test("differenceText() tells an empty config that is created or deleted from one that is reformatted", () => {
  const text = (before: string | null, after: string | null) =>
    differenceText("/logagent", [{ key: "/logagent/groups/web/collect_config", before, after }]);
  assert.match(text("[]", null), /- an empty collect config/);
  assert.match(text(null, "[]"), /\+ an empty collect config/);
  assert.match(text("[]", "[ ]"), /formatted differently/);
});
