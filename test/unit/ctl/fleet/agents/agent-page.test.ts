import assert from "node:assert/strict";
import { suite, test } from "node:test";
import type { StatusTask } from "../../../../../conf/diagnostics/agent-status.ts";
import { type Problem, problem } from "../../../../../conf/diagnostics/problems.ts";
import { reportProblems } from "../../../../../conf/diagnostics/reported-problems.ts";
import { agentPage } from "../../../../../ctl/fleet/agents/agent-page.ts";
import { readAgent } from "../../../../../ctl/fleet/agents/read-fleet.ts";
import { ClientError } from "../../../../../store/client/client-error.ts";
import type { KeyValue, RangeResult } from "../../../../../store/client/types.ts";
import { keyValue, NOW_MS, statusOf } from "../status-fixture.ts";

const CONFIG = "/logagent/a/collect_config";
const header = { clusterId: 1n, memberId: 1n, revision: 30, raftTerm: 1 };
const found = (kvs: readonly KeyValue[]): RangeResult => ({
  header,
  kvs: [...kvs],
  more: false,
  count: kvs.length,
});
const list = (...paths: string[]) => paths.map((path) => ({ path, topic: "t", from: "end" }));
const behind = (more: Partial<StatusTask>): StatusTask => ({
  path: "/b.log",
  topic: "t",
  entry: 2,
  state: "running",
  bytesBehind: 2_000,
  oldestUnackedAgeMs: 3_000,
  problems: [],
  ...more,
});

/** Reads agent "a" from a store with these keys. `past` is the result of a get at the applied revision. */
async function agentOf(kvs: readonly KeyValue[], past?: KeyValue | ClientError) {
  const client = {
    range: async () => found(kvs),
    get: async (_key: unknown, { revision }: { readonly revision?: number }) => {
      assert.equal(revision, 7);
      if (past instanceof Error) throw past;
      return { header, kv: past };
    },
  };
  const signal = new AbortController().signal;
  const [agent] = await readAgent({ client, prefix: "/logagent", nowMs: NOW_MS, signal }, "a");
  assert.ok(agent !== undefined);
  return { agent, page: agentPage(agent, { configKey: CONFIG }), tasks: agent.tasks ?? [] };
}

suite("logctl agents AGENT", () => {
  test("does not show an input as healthy on an agent that was downgraded to a version without it", async () => {
    const config = keyValue(CONFIG, [...list("/a.log"), { journal: {}, topic: "t" }], 7);
    const statesWith = async (...knownFields: string[]) => {
      const { tasks } = await agentOf([config, keyValue("/logagent/a/status", statusOf({ knownFields }), 8)]);
      return tasks.map(({ state }) => state);
    };
    assert.deepEqual(await statesWith("path", "topic", "journal"), ["well", "well"]);
    assert.deepEqual(await statesWith("path", "topic"), ["well", "unknown"]);
  });

  test("shows the agent's identity, advice, and every task with its entry and lag", async () => {
    const flags = ["checkpoints-not-written", "topic-one-replica:t"];
    const { page } = await agentOf([
      keyValue(CONFIG, list("/a.log", "/b.log"), 7),
      keyValue("/logagent/a/status", statusOf({ worst: [behind({})], flags }), 8),
    ]);
    assert.equal(
      page,
      [
        "agent a: online, host web-1, pid 77, version 1.2.3, started 2026-01-02T03:04:05.000Z",
        "config: revision 7 applied (/logagent/a/collect_config)",
        "stats: 5s old",
        "",
        "problems:",
        "  error: The agent cannot write checkpoints. After a crash, lines since the last checkpoint are duplicated [checkpoints-not-written]",
        "    → check the free space and the permissions of the agent's data directory",
        "",
        "notes:",
        "  Topic t has only one replica [topic-one-replica]",
        "    → to survive the loss of a broker, use a replication factor of 3 or more together with min.insync.replicas=2",
        "",
        "tasks of revision 7:",
        "┌───────┬────────┬───────┬─────────┬────────┬────────────────┐",
        "│ ENTRY │ PATH   │ TOPIC │ STATE   │ BEHIND │ OLDEST UNACKED │",
        "├───────┼────────┼───────┼─────────┼────────┼────────────────┤",
        "│     2 │ /b.log │ t     │ running │ 2.0 kB │             3s │",
        "│     1 │ /a.log │ t     │ healthy │    0 B │                │",
        "└───────┴────────┴───────┴─────────┴────────┴────────────────┘",
        "",
        "For the stats and problems of every task, see /tasks on the agent's HTTP endpoint.",
        "",
      ].join("\n"),
    );
  });

  test("shows the machine name and fills in variables, but leaves the tasks of -w json as written", async () => {
    const entry = { path: `/log/\${hostname}/a.log`, topic: `app-\${hostname}` };
    const accepts = { allow: [], variables: { hostname: "shop-1" } };
    const { page, tasks } = await agentOf([
      keyValue(CONFIG, [entry], 7),
      keyValue("/logagent/a/status", statusOf({ accepts }), 8),
    ]);
    assert.match(page, /^agent a: online, host shop-1, pid 77/);
    assert.match(page, /│ \/log\/shop-1\/a\.log │ app-shop-1 │ healthy │/);
    assert.partialDeepStrictEqual(tasks, [{ ...entry, state: "well" }]);
  });

  test("does not show a task with a problem as running", async () => {
    const withProblem = (entry: number, found: Problem, state = "running") =>
      behind({ path: `/${entry}.log`, entry, state, ...reportProblems([found]) });
    const worst = [
      withProblem(1, problem("scan-failed", { reason: "EIO" })),
      withProblem(2, problem("sink-failed", { topic: "t", error: "EIO", reason: "Cannot write" }), "waiting"),
      withProblem(3, problem("cpu-limited", {})),
    ];
    const { page, tasks } = await agentOf([
      keyValue(CONFIG, list("/1.log", "/2.log", "/3.log"), 7),
      keyValue("/logagent/a/status", statusOf({ worst }), 8),
    ]);
    assert.match(page, /1\.log │ t +│ failing │.*2\.log │ t +│ blocked │.*3\.log │ t +│ warning │/s);
    assert.deepEqual(
      tasks.map(({ state }) => state),
      ["running", "waiting", "running"],
    );
  });

  test("prints advice once, below all findings that share it", async () => {
    const flags = ["topic-one-replica:a", "topic-min-insync-1:a", "topic-min-insync-1:b"];
    const { page } = await agentOf([
      keyValue(CONFIG, list("/a.log"), 7),
      keyValue("/logagent/a/status", statusOf({ flags }), 8),
    ]);
    assert.match(page, /^notes:\n {2}Topic a has only one replica .*\n {2}Topic b has min.*\n {4}→ .*\n\n/m);
  });

  test("shows the running list, not the newer one that was rejected", async () => {
    const config = { applied: 7, failed: { revision: 9, reason: "not JSON" } };
    const kvs = [keyValue(CONFIG, "[{", 9), keyValue("/logagent/a/status", statusOf({ config }), 10)];
    const { page, tasks } = await agentOf(kvs, keyValue(CONFIG, list("/old.log"), 7));
    assert.match(page, /^config: revision 9 rejected, running 7/m);
    assert.deepEqual(
      tasks.map(({ entry, path, state }) => [entry, path, state]),
      [[1, "/old.log", "well"]],
    );
  });

  test("reports that the last good config runs if the agent rejects the revision that it had applied", async () => {
    const config = { applied: 7, failed: { revision: 7, reason: "the path is not inside allow" } };
    const status = statusOf({ config, flags: ["config-from-disk"] });
    const { page } = await agentOf([
      keyValue(CONFIG, list("/a.log"), 7),
      keyValue("/logagent/a/status", status, 8),
    ]);
    assert.match(page, /^config: revision 7 rejected, running the last good config \(/m);
    assert.match(
      page,
      /warning: The agent runs the last good .* \[config-from-disk\]\n +→ check that the agent can/,
    );
    assert.doesNotMatch(page, /running 7/);
  });

  test("reports that the running list has been compacted", async () => {
    const config = { applied: 7, failed: { revision: 9, reason: "not JSON" } };
    const status = statusOf({ config, worst: [behind({})] });
    const compacted = new ClientError("Compacted", "compacted", { detail: "compacted", retryable: false });
    const { page, tasks } = await agentOf(
      [keyValue(CONFIG, "[{", 9), keyValue("/logagent/a/status", status, 10)],
      compacted,
    );
    assert.equal(tasks.length, 1);
    assert.match(page, /^Healthy tasks are not shown: the store no longer has revision 7\.$/m);
  });

  test("ignores trailing editor bytes in the list, as the agent does", async () => {
    const { page, tasks } = await agentOf([
      keyValue(CONFIG, `${JSON.stringify(list("/a.log"))}\r\n\u001a\0`, 7),
      keyValue("/logagent/a/status", statusOf({}), 8),
    ]);
    assert.deepEqual(
      tasks.map(({ path, state }) => [path, state]),
      [["/a.log", "well"]],
    );
    assert.doesNotMatch(page, /no longer has/);
  });

  test("matches a task to its entry by number, or by path for an older agent", async () => {
    const { entry: _, oldestUnackedAgeMs: __, ...older } = behind({ path: "/b.log" });
    const worst = [behind({ path: "/web-1/c.log", entry: 3 }), older];
    const { tasks } = await agentOf([
      keyValue(CONFIG, list("/a.log", "/b.log", "/HOSTNAME/c.log"), 7),
      keyValue("/logagent/a/status", statusOf({ worst }), 8),
    ]);
    assert.deepEqual(
      tasks.map(({ entry, path }) => [entry, path]),
      [
        [3, "/web-1/c.log"],
        [2, "/b.log"],
        [1, "/a.log"],
      ],
    );
  });

  test("shows no task as healthy if the list of unhealthy tasks is truncated", async () => {
    const status = statusOf({ worst: [behind({})], flags: ["worst-truncated"] });
    const { page, tasks } = await agentOf([
      keyValue(CONFIG, list("/a.log", "/b.log"), 7),
      keyValue("/logagent/a/status", status, 8),
    ]);
    assert.deepEqual([tasks[1]?.state, tasks[1]?.bytesBehind], ["unknown", undefined]);
    assert.match(page, /^The state of 1 task is unknown: a status has room only for the worst tasks\.$/m);
  });

  test("shows the entries of an agent that is not running", async () => {
    const { page } = await agentOf([keyValue(CONFIG, list("/a.log"), 7)]);
    assert.match(page, /^agent a: offline\nconfig: revision 7 \(\/logagent\/a\/collect_config\)\n/);
    assert.match(page, /^entries of revision 7:$/m);
  });
});
