import assert from "node:assert/strict";
import { test } from "node:test";
import { withoutClosed } from "../../../../../ctl/fleet/verify/backlogs.ts";
import { fileVerdict, newFileReport } from "../../../../../ctl/fleet/verify/report.ts";

test("the ledger decides about rejected records only if Kafka's counts can't", () => {
  function verdict(isExact: boolean, host: object) {
    const rejectedRanges = [{ from: 0, to: 9, records: 1, present: 2, topics: ["t"], isExact }];
    const file = {
      ...newFileReport({ id: "f", path: "/a", segments: [], losses: [] }),
      rejected: 1,
      rejectedRanges,
    };
    return fileVerdict(withoutClosed(file, { agent: "a", verdict: "complete", gaps: [], ...host }));
  }
  assert.equal(verdict(false, {}), "complete");
  assert.equal(verdict(true, {}), "lost");
  assert.equal(verdict(false, { verdict: "unknown" }), "lost");
  assert.equal(verdict(false, { gaps: [{ fate: "rejected" }] }), "lost");
});
