import assert from "node:assert/strict";
import { suite, test } from "node:test";
import {
  encodeTopResponse,
  noVolume,
  readTopResponse,
  TOP_RESPONSE_BYTES_MAX,
  type TopQuery,
  type Volume,
} from "../../../../../conf/fleet/top-query.ts";
import { type HostVolume, sumHosts, type TopReport } from "../../../../../ctl/fleet/top/top-report.ts";
import { topTable } from "../../../../../ctl/fleet/top/top-text.ts";

type Sources = Readonly<Record<string, Partial<Volume>>>;

/** Takes the sources of each host through its response. */
function reportOf(
  byHost: Readonly<Record<string, Sources>>,
  more: Partial<TopQuery> = {},
  limit = 20,
): TopReport {
  const query = {
    by: "file",
    sort: "volume",
    windowMs: 2_000,
    rowsMax: limit,
    bytesMax: TOP_RESPONSE_BYTES_MAX,
    ...more,
  } as const;
  const responses = new Map<string, HostVolume>();
  for (const [host, sources] of Object.entries(byHost)) {
    const volumes = Object.entries(sources).map(([name, one]) => [name, { ...noVolume(), ...one }] as const);
    const response = readTopResponse(Buffer.from(encodeTopResponse(new Map(volumes), query)));
    responses.set(host, response !== undefined && "rows" in response ? response : assert.fail("unreadable"));
  }
  const hosts = {
    responded: responses.size,
    offline: [],
    tooOld: [],
    silent: [],
    denied: [],
    notAsked: [],
    configRejected: [],
    failed: [],
  };
  return { time: "", ...query, ...sumHosts(responses, { ...query, limit }), hosts };
}

const many = (count: number, prefix = "/log/"): Sources =>
  Object.fromEntries(Array.from({ length: count }, (_, n) => [prefix + n, { readBytes: n + 1 }]));

suite("sumHosts()", () => {
  test("has the right total when hosts have more files than their responses", () => {
    const { rows, other, total, areRowsPartial } = reportOf({ a: many(1_000), b: many(10) }, {}, 2);
    assert.deepEqual(
      rows.map(({ host, name }) => `${host} ${name}`),
      ["a /log/999", "a /log/998"],
    );
    assert.deepEqual([total.readBytes, other?.readBytes, areRowsPartial], [500_555, 500_555 - 1_999, false]);
  });

  test("says so if the size of a response has cut off rows that might be among the largest", () => {
    const { rows, total, areRowsPartial } = reportOf(
      { a: many(100, "\u0001".repeat(4_000)) },
      { bytesMax: 100 },
    );
    assert.deepEqual([rows.length, total.readBytes, areRowsPartial], [1, 5_050, true]);
  });

  test("adds up a topic across hosts, but keeps their files apart", () => {
    const hosts = { a: { x: { readBytes: 2 }, y: { readBytes: 3 } }, b: { x: { readBytes: 2 } } };
    assert.deepEqual(
      reportOf(hosts, { by: "topic" }).rows.map(({ name, readBytes }) => [name, readBytes]),
      [
        ["x", 4],
        ["y", 3],
      ],
    );
    assert.equal(reportOf(hosts).rows.length, 3);
  });

  test("ranks a flood that is held back above files that ship more", () => {
    const a = {
      busy: { writtenBytes: 500, readBytes: 500, shippedBytes: 500 },
      limited: { writtenBytes: 9_000, readBytes: 100 },
      burst: { backlogBytes: 30_000_000 },
    };
    const names = (report: TopReport) => report.rows.map(({ name }) => name);
    assert.deepEqual(names(reportOf({ a })), ["burst", "limited", "busy"]);
    assert.deepEqual(names(reportOf({ a }, { sort: "shipped" }, 1)), ["busy"]);
  });
});

suite("topTable()", () => {
  test("escapes names, and keeps their ends on a narrow screen", () => {
    const report = reportOf({ a: { [`/var/${"x".repeat(200)}/\u001b[2J\n.log`]: { readBytes: 1 } } });
    for (const columns of [80, 160]) {
      const [, row = ""] = topTable(report, columns);
      assert.ok(row.endsWith("x/\\u001b[2J\\u000a.log"), row);
      assert.equal(row.length, columns);
    }
  });
});

test("readTopResponse() rejects negative, missing and huge numbers", () => {
  for (const numbers of ["-1,0,0,0,0,0,0,0", "1", "1e300,0,0,0,0,0,0,0"])
    assert.equal(readTopResponse(Buffer.from(`{"rows":[["a",[${numbers}]]]}`)), undefined);
});
