import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { STATUS_AGE_MAX_MS } from "../../../../../conf/diagnostics/agent-status.ts";
import { checkText, failingAgents } from "../../../../../ctl/fleet/agents/check.ts";
import { fleetReport } from "../../../../../ctl/fleet/agents/report.ts";
import type { KeyValue } from "../../../../../store/client/types.ts";
import { freePort } from "../../../../support/process.ts";
import { logctl } from "../../run-logctl.ts";
import { keyValue, NOW_MS, statusOf } from "../status-fixture.ts";

const HEALTHY = [
  keyValue("/logagent/well/collect_config", "[]", 7),
  keyValue("/logagent/well/status", statusOf(), 8),
];
const check = (kvs: readonly KeyValue[]) => {
  const agents = fleetReport("/logagent", kvs, NOW_MS);
  return { failing: failingAgents(agents).map(({ id }) => id), text: checkText(agents) };
};

suite("logctl agents --check", () => {
  test("prints a single OK line, whatever other problems the agents report", () => {
    const flags = ["checkpoints-not-written", "topic-waiting:t"];
    const complaining = keyValue("/logagent/b/status", statusOf({ flags }), 9);
    const { failing, text } = check([...HEALTHY, complaining]);
    assert.deepEqual(failing, []);
    assert.equal(text, "OK: 2 agents, none offline or with a rejected config\n");
  });

  test("names an agent with a config and no status, and what to do", () => {
    const { failing, text } = check([...HEALTHY, keyValue("/logagent/gone/collect_config", "[]", 9)]);
    assert.deepEqual(failing, ["gone"]);
    const [summary, line, ...rest] = text.split("\n");
    assert.equal(summary, "FAILED: 1 of 2 agents offline or with a rejected config");
    assert.match(
      line ?? "",
      /^gone: agent is offline: .*\(start the agent .*delete its collect_config .*\)$/,
    );
    assert.deepEqual(rest, [""]);
  });

  test("names an agent that rejected its config, on one line", () => {
    const failed = { revision: 9, reason: "not\nJSON" };
    const refused = keyValue("/logagent/a/status", statusOf({ config: { applied: 7, failed } }), 10);
    assert.match(check([refused]).text, /^a: revision 9 rejected: not JSON \(fix the collect config .*\)\n$/);
  });

  test("fails an agent whose stats are too old, with or without a lease", () => {
    const aged = (ageMs: number) =>
      check([keyValue("/logagent/a/status", statusOf({ asOf: new Date(NOW_MS - ageMs).toISOString() }), 10)]);
    assert.deepEqual(aged(STATUS_AGE_MAX_MS).failing, []);
    assert.match(aged(STATUS_AGE_MAX_MS + 1_000).text, /^a: status is 11m1s old, expected at most 11m0s/);
  });

  test("reports an unreachable store on stdout, which is all that monitoring systems show [slow]", async () => {
    const endpoint = `127.0.0.1:${await freePort()}`;
    const { code, stdout, stderr } = await logctl(["agents", "--check"], { endpoint });
    assert.deepEqual([code, stderr], [1, ""]);
    assert.match(stdout.toString(), /^FAILED: .*no endpoint responded.*\n$/);
    const json = await logctl(["agents", "--check", "-w", "json"], { endpoint });
    assert.deepEqual([json.code, json.stdout.toString()], [1, ""]);
    assert.match(json.stderr, /^Error: /);
  });

  test("fails an agent whose status is unreadable", () => {
    assert.deepEqual(check([keyValue("/logagent/a/status", "{", 10)]).failing, ["a"]);
  });
});
