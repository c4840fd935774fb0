import assert from "node:assert/strict";
import path from "node:path";
import { test } from "node:test";
import * as fc from "fast-check";
import type { StatusAccepts } from "../../../conf/diagnostics/agent-status.ts";
import { checkConfig } from "../../../ctl/fleet/lists/check-config.ts";
import { orProblem } from "../../../ctl/fleet/lists/entries.ts";
import { publishedRules } from "../../../logagent/control/status/build-status.ts";
import { checkOut } from "../../support/release.ts";

const folder = await checkOut("4f441aa5");
const released = {
  ...(await import(path.join(folder, "conf/collect/allow.ts"))),
  ...(await import(path.join(folder, "logagent/control/status/build-status.ts"))),
};

function isAccepted(glob: string, accepts: StatusAccepts | undefined): boolean {
  const list = Buffer.from(JSON.stringify([{ path: glob, topic: "t" }]));
  return !("problem" in orProblem(() => checkConfig(list, accepts)));
}

test("logctl predicts which paths the allow option of a 0.3.0 agent covers, and today's agent accepts them all", async () => {
  const part = fc.constantFrom("a", "ab", "*", "?", "a*", "a*b", "**", "[ab]", "{a,b}", "{a,b}*");
  const glob = fc.array(part, { minLength: 1, maxLength: 2 }).map((parts) => `/v/${parts.join("/")}`);
  await fc.assert(
    fc.property(glob, glob, (allowed, wanted) => {
      const rules = { allow: [allowed], variables: new Map() };
      const isCovered = released.compileAllowed(rules.allow).covers(wanted);
      assert.equal(isAccepted(wanted, released.publishedRules(rules)), isCovered);
      if (isCovered || allowed === wanted) assert.ok(isAccepted(wanted, publishedRules(rules)));
    }),
    { numRuns: 3_000 },
  );
});
