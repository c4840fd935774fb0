import assert from "node:assert/strict";
import { test } from "node:test";
import { readStatus } from "../../../../ctl/fleet/hosts.ts";

const NOTHING = { bytesRead: 0, bytesAcked: 0, linesAcked: 0, bytesBehind: 0, bytesLost: 0 };
const STATUS = {
  version: "1.2.3",
  ip: "10.0.0.1",
  startedAt: "2026-01-01T00:00:00.000Z",
  config: { applied: 2 },
  totals: { tasks: 1, files: 1, ...NOTHING, oldestUnackedAgeMs: 0 },
  worst: [],
  knownFields: ["path", "topic"],
  flags: [],
};

function read(status: unknown) {
  const [key, value] = [Buffer.from("/logagent/10.0.0.1/status"), Buffer.from(JSON.stringify(status))];
  return readStatus({ key, value, createRevision: 1, modRevision: 1, version: 1, lease: 0n });
}

test("readStatus() returns the same result on repeated calls as on the first", () => {
  const other = { ...STATUS, knownFields: ["path", "off"] };
  const good = [STATUS, { ...STATUS, ofLaterVersion: 1 }, other];
  const bad = [{ ...STATUS, config: { applied: -1 } }, { ...STATUS, knownFields: [1] }, null];
  const reasons = bad.map(read);
  assert.ok(reasons.every((reason) => "unreadable" in reason));
  for (let round = 0; round < 100; round += 1) {
    assert.deepEqual(good.map(read), [STATUS, STATUS, other]);
    assert.deepEqual(bad.map(read), reasons);
  }
});
