import assert from "node:assert/strict";
import { test } from "node:test";
import { groupListKey, hostKeys } from "../../../../conf/fleet/keys.ts";
import { fleetReport } from "../../../../ctl/fleet/agents/report.ts";

const PREFIX = "/logagent";
const NOTHING = { bytesRead: 0, bytesAcked: 0, linesAcked: 0, bytesBehind: 0, bytesLost: 0 };

function statusOf(ip: string, groups: readonly string[] | undefined): [string, unknown] {
  const totals = { tasks: 0, files: 0, ...NOTHING, oldestUnackedAgeMs: 0 };
  const lists = { worst: [], knownFields: [], flags: [], groups };
  return [
    `${PREFIX}/${ip}/status`,
    { version: "1", ip, startedAt: "2026-01-02T03:04:05.000Z", config: { applied: 0 }, totals, ...lists },
  ];
}

test("fleetReport() does not share cached lists between hosts with different settings", () => {
  const keys: [string, unknown][] = [
    [groupListKey(PREFIX, "all"), []],
    [groupListKey(PREFIX, "web"), []],
    [hostKeys(PREFIX, "b").list, []],
    [hostKeys(PREFIX, "c").groups, ["web"]],
    ...["a", "b", "c", "f"].map((ip) => statusOf(ip, [])),
    statusOf("d", ["web"]),
    statusOf("e", undefined),
  ];
  const kvs = keys.map(([key, value], i) => ({
    ...{ key: Buffer.from(key), value: Buffer.from(JSON.stringify(value)) },
    ...{ createRevision: 1, modRevision: i + 1, version: 1, lease: 0n },
  }));
  const revisions = fleetReport(PREFIX, kvs, 0).map(({ id, configRevision }) => [id, configRevision]);
  assert.deepEqual(Object.fromEntries(revisions), { a: 1, b: 3, c: 4, d: 2, e: undefined, f: 1 });
});
