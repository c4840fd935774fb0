import assert from "node:assert/strict";
import { suite, test } from "node:test";
import type { AgentStatus, StatusTask } from "../../../../../conf/diagnostics/agent-status.ts";
import { HostTable, hostRow } from "../../../../../console/server/fleet/host-table.ts";
import { fleetReport } from "../../../../../ctl/fleet/agents/report.ts";
import { byKey } from "../../../../../ctl/fleet/fleet-keys.ts";
import { keyValue, NOW_MS, statusOf } from "../../../ctl/fleet/status-fixture.ts";

const kvsOf = (keys: Record<string, unknown>) =>
  Object.entries(keys).map(([name, value]) => keyValue(`/p/${name}`, value, 7));
const reports = (keys: Record<string, unknown>) => fleetReport("/p", kvsOf(keys), NOW_MS);

function rowOf(totals: Partial<AgentStatus["totals"]>, task: Partial<StatusTask> = {}, linesPerSecond = 0) {
  const worst = [{ path: "/a.log", topic: "web", state: "running", bytesBehind: 5e6, problems: [], ...task }];
  const status = statusOf({ totals: { ...statusOf().totals, ...totals }, worst, linesPerSecond });
  return hostRow(reports({ "a/status": status, "a/collect_config": [] })[0]!);
}

suite("hostRow()", () => {
  test("explains a host's lag: its rate limit, the destination, or slow reading", () => {
    const rows = [
      rowOf({ bytesBehind: 5e6 }, { isHeldByRate: true }),
      rowOf({ bytesBehind: 100, oldestUnackedAgeMs: 40_000 }),
      rowOf({ bytesBehind: 5e6 }),
    ];
    assert.deepEqual(
      rows.map(({ health, why }) => `${health}: ${why}`),
      [
        "behind: the rateLimit is delaying 5.0 MB of /a.log",
        "behind: topic web is slow: a line has been unacknowledged for 40s",
        "behind: 5.0 MB of /a.log not read yet, although the sink keeps up",
      ],
    );
  });

  test("blames the destination if it has acknowledged nothing for seconds", () => {
    assert.match(rowOf({ bytesBehind: 5e6, oldestUnackedAgeMs: 5_000 }).why ?? "", /^topic web is slow/);
  });

  test("immediately flags a host whose paths match no files", () => {
    assert.match(
      rowOf({ tasks: 1, files: 0, linesAcked: 0, bytesBehind: 0 }).why ?? "",
      /no matching files yet/,
    );
    assert.equal(rowOf({ tasks: 1, files: 0, linesAcked: 1, bytesBehind: 0 }).why, undefined);
  });

  test("describes an offline agent, a rejected config and a loss", () => {
    const failed = { revision: 7, reason: "Cannot use collect config: entry 1 is bad" };
    const loss = {
      path: "/a.log",
      from: 0,
      to: 1_931_612,
      reason: "deleted",
      at: "2999-01-02T03:04:05.678Z",
    };
    const rows = reports({
      "a/collect_config": [],
      "b/status": statusOf({ config: { ...statusOf().config, failed } }),
      "c/status": { ...statusOf(), losses: [loss] },
    }).map(hostRow);
    assert.deepEqual(rows.map(({ why }) => why).sort(), [
      "agent is offline: it has stopped, has never run, or cannot reach the store",
      "lost 1.9 MB of /a.log: deleted, detected 2999-01-02 03:04 UTC",
      "revision 7 rejected: entry 1 is bad",
    ]);
    assert.doesNotMatch(rows.map(({ next }) => next).join(), /logctl put/);
  });

  test("treats a busy host with one second of lines in flight as healthy", () => {
    assert.equal(rowOf({ bytesBehind: 5e6 }, {}, 50_000).health, "healthy");
  });

  test("ranks an error above the lag that it causes, and lag above a warning", () => {
    const failing = rowOf({ bytesBehind: 5e6 }, { problems: ["Cannot deliver: UNKNOWN_TOPIC_OR_PARTITION"] });
    assert.deepEqual([failing.health, failing.lags], ["failing", true]);
    assert.match(failing.next ?? "", /^create the topic/);
    const behind = rowOf({ bytesBehind: 5e6 }, { state: "waiting for file" });
    assert.deepEqual([behind.health, behind.more], ["behind", 1]);
  });
});

suite("HostTable", () => {
  const status = statusOf({ groups: ["web"] });
  const after = (table: HostTable, keys: Record<string, unknown>) => {
    table.update(reports({ "groups/web/collect_config": [], ...keys }), {
      prefix: "/p",
      keys: byKey(kvsOf(keys)),
    });
    return [...table.rows.values()].map(
      (row) => `${row.key} ${row.name} ${row.groups} ${row.health === "down"}`,
    );
  };

  test("shows a host whose only key was its status as down, until it returns or is forgotten", () => {
    const table = new HostTable();
    after(table, { "a/status": status });
    assert.deepEqual([after(table, {}), after(table, {})], [["a web-1 web true"], ["a web-1 web true"]]);
    assert.deepEqual(after(table, { "a/status": status }), ["a web-1 web false"]);
    table.forget(["a"]);
    assert.deepEqual(after(table, {}), ["a web-1 web true"]);
    table.forget(["a"]);
    assert.deepEqual(after(table, {}), []);
  });

  test("keeps the name and groups of an offline host that has a list, until the list is deleted", () => {
    const table = new HostTable();
    after(table, { "a/status": status, "a/collect_config": [] });
    assert.deepEqual(after(table, { "a/collect_config": [] }), ["a web-1 web true"]);
    assert.deepEqual(after(table, {}), []);
  });

  test("shows an agent as down after its unreadable status disappears", () => {
    const table = new HostTable();
    after(table, { "a/status": "{" });
    assert.deepEqual(after(table, {}), ["a undefined  true"]);
  });

  test("does not show a host as down after an identity change or when a duplicate stops", () => {
    const table = new HostTable();
    const duplicate = statusOf({ instance: { id: "b2", host: "clone", pid: 1 } });
    assert.equal(after(table, { "a/status": status, "a/status/b2": duplicate }).length, 2);
    assert.deepEqual(after(table, { "b/status": status }), ["b web-1 web false"]);
  });

  const stored = (state: string, ...times: number[]) => {
    const topics = times.map((throughMs, index) => ({ topic: `t${index}`, throughMs }));
    return { "a/questions/watermark": { state, instance: "a1", groups: [], topics, gaps: [] } };
  };

  test("takes the watermark from the status, or from the key of an offline host that is waited for", () => {
    for (const settings of [{}, { "a/collect_config": [] }]) {
      const table = new HostTable();
      const watermarkAfter = (keys: Record<string, unknown>) => {
        assert.equal(after(table, { ...settings, ...keys }).length, 1);
        return table.rows.get("a")?.watermarkMs;
      };
      const active = stored("active", 2_000, 1_000);
      const completeThrough = new Date(3_000).toISOString();
      assert.equal(watermarkAfter({ ...active, "a/status": status }), undefined);
      assert.equal(watermarkAfter({ ...active, "a/status": { ...status, completeThrough } }), 3_000);
      for (const keys of [
        stored("finished", 1_000),
        stored("dismissed"),
        stored("active", 0, 1_000),
        { "a/questions/watermark": "{" },
        {},
      ]) {
        assert.equal(watermarkAfter(active), 1_000);
        assert.equal(watermarkAfter(keys), undefined);
      }
    }
  });

  test("takes stored watermarks and epochs for neither a host nor a change", () => {
    const table = new HostTable();
    const keys = {
      ...stored("active", 1_000),
      "a/questions/epochs": { timelines: [{ id: "1", epoch: 1 }] },
    };
    assert.deepEqual(after(table, keys), []);
    after(table, { "a/status": status });
    const row = table.rows.get("a");
    assert.deepEqual(after(table, { ...keys, "a/status": status }), ["a web-1 web false"]);
    assert.equal(table.rows.get("a"), row);
  });

  test("reuses the object of an unchanged row, so it is not sent to pages again", () => {
    const table = new HostTable();
    after(table, { "a/status": status });
    const row = table.rows.get("a");
    after(table, { "a/status": status });
    assert.equal(table.rows.get("a"), row);
  });
});
