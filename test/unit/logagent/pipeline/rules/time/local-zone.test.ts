import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { basename } from "node:path";
import { suite, test } from "node:test";
import { readZoneSetting } from "../../../../../../base/fs/zone-file.ts";
import { localOffsets } from "../../../../../../logagent/pipeline/rules/time/local-zone.ts";

const hoursAround = (name: string, instant: string, file?: Buffer) =>
  [-1, 0].map((ms) => localOffsets({ name, file })(Date.parse(instant) + ms) / 3_600_000);

/** A zone at +7, at +8 from 2000 on, and with a rule from 2010 on. */
function zoneFile(): Buffer {
  const header = (times: number, types: number) => {
    const bytes = Buffer.alloc(44);
    bytes.write("TZif2");
    bytes.writeUInt32BE(times, 32);
    bytes.writeUInt32BE(types, 36);
    return bytes;
  };
  const data = Buffer.alloc(30);
  data.writeBigInt64BE(BigInt(Date.UTC(2000) / 1000), 0);
  data.writeBigInt64BE(BigInt(Date.UTC(2010) / 1000), 8);
  data.fill(1, 16, 18);
  data.writeInt32BE(7 * 3600, 18);
  data.writeInt32BE(8 * 3600, 24);
  return Buffer.concat([
    header(0, 1),
    Buffer.alloc(6),
    header(2, 2),
    data,
    Buffer.from("\nAAA-8BBB,J60/8,J300\n"),
  ]);
}

suite("localOffsets()", () => {
  for (const [rule, instant, hours] of [
    ["CET-1CEST,M3.5.0,M10.5.0/3", "2026-03-29T01:00Z", [1, 2]],
    ["CET-1CEST,M3.5.0,M10.5.0/3", "2026-10-25T01:00Z", [2, 1]],
    ["<+1030>-10:30<+11>-11,M10.1.0,M4.1.0", "2026-04-04T15:00Z", [11, 10.5]],
    ["<-02>2<-01>,M3.5.0/-1,M10.5.0/0", "2026-03-29T01:00Z", [-2, -1]],
    ["AAA5BBB", "2026-03-08T07:00Z", [-5, -4]],
    ["AAA-2BBB,59,300", "2028-02-29T00:00Z", [2, 3]],
    ["CST-8", "2026-07-01T00:00Z", [8, 8]],
  ] as const)
    test(`follows ${rule} at ${instant}`, () => assert.deepEqual(hoursAround(rule, instant), hours));

  test("follows a file's transitions and then its rule, whatever its name", () => {
    assert.deepEqual(hoursAround("UTC", "2000-01-01T00:00Z", zoneFile()), [7, 8]);
    assert.deepEqual(hoursAround("UTC", "2005-03-01T00:00Z", zoneFile()), [8, 8]);
    assert.deepEqual(hoursAround("UTC", "2028-03-01T00:00Z", zoneFile()), [8, 9]);
  });

  test("ignores a truncated file", () => {
    for (const length of [0, 44, 60, 120])
      assert.deepEqual(hoursAround("AAA-3", "2026-01-01T00:00Z", zoneFile().subarray(0, length)), [3, 3]);
  });
});

test("readZoneSetting() finds the file that TZ names, by its path or in TZDIR", () => {
  const { filename, dirname } = import.meta;
  for (const env of [{ TZ: `:${filename}` }, { TZ: basename(filename), TZDIR: dirname }])
    assert.deepEqual(readZoneSetting(env).file, readFileSync(filename));
  assert.deepEqual(readZoneSetting({ TZ: "CST-8" }), { name: "CST-8", file: undefined });
  assert.equal(readZoneSetting({}).name, "/etc/localtime");
});
