import assert from "node:assert/strict";
import { test } from "node:test";
import { rootInForeignFolder } from "../../../../logagent/state/data-folder.ts";

test("rootInForeignFolder() warns only when root uses another user's folder", () => {
  assert.match(rootInForeignFolder({ user: 0, owner: 999 }) ?? "", /belongs to user 999.*logagent doctor/);
  for (const ids of [
    { user: 0, owner: 0 },
    { user: 0, owner: undefined },
    { user: 999, owner: 0 },
  ])
    assert.equal(rootInForeignFolder(ids), undefined);
});
