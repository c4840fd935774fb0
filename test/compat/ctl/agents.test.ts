import assert from "node:assert/strict";
import { mkdirSync, writeFileSync } from "node:fs";
import path from "node:path";
import { after, before, suite, test } from "node:test";
import type { StoreClient } from "../../../store/client/client.ts";
import {
  AGENT_IP,
  CONFIG_KEY,
  type HarnessAgent,
  type HarnessStore,
  openClient,
  STORES,
  startAgent,
} from "../../support/harness.ts";
import { eventually } from "../../support/process.ts";
import { logctl } from "../../unit/ctl/run-logctl.ts";

const signal = AbortSignal.timeout(120_000);
const STATUS_KEY = `/logagent/${AGENT_IP}/status`;

for (const [name, start] of Object.entries(STORES)) {
  suite(`logctl agents and put with a real agent, against ${name}`, () => {
    let store: HarnessStore;
    let agent: HarnessAgent;
    let client: StoreClient;
    let endpoint: string;

    before(async () => {
      store = await start();
      endpoint = store.endpoint;
      client = openClient(endpoint);
      agent = await startAgent({ endpoint, sink: { type: "stdout" } });
    });
    after(async () => {
      client.close();
      await agent[Symbol.asyncDispose]();
      await store[Symbol.asyncDispose]();
    });

    const agents = async () => {
      const { code, stdout } = await logctl(["agents", "-w", "json"], { endpoint });
      assert.equal(code, 0);
      return JSON.parse(stdout.toString());
    };

    test("an agent without a config is alive", async () => {
      const [own] = await eventually(async () => {
        const list = await agents();
        assert.equal(list.length, 1);
        return list;
      });
      assert.deepEqual([own.agent, own.state, own.configState], [AGENT_IP, "alive", "none"]);
      assert.match(own.status.version, /^\d+\.\d+\.\d+$/);
    });

    test("a new config is applied and its task is reported", async () => {
      mkdirSync(agent.logs, { recursive: true });
      writeFileSync(path.join(agent.logs, "a.log"), "one\ntwo\n");
      const value = JSON.stringify([{ path: `${agent.logs}/*.log`, topic: "t" }]);
      const put = await logctl(["put", CONFIG_KEY, value], { endpoint });
      assert.deepEqual([put.code, put.stderr, put.stdout.toString()], [0, "", "OK\n"]);
      const revision = (await client.get(CONFIG_KEY, { signal })).kv?.modRevision;
      await eventually(async () => {
        const [own] = await agents();
        assert.deepEqual([own.configState, own.configRevision], ["applied", revision]);
        assert.equal(own.status.totals.tasks, 1);
      });
      const { stdout } = await logctl(["agents"], { endpoint });
      assert.match(
        stdout.toString(),
        new RegExp(`│ ${AGENT_IP} │ \\S+ +│ online │ .* │ revision ${revision} applied │`),
      );
    });

    test("agents AGENT shows the tasks, and --check passes", async () => {
      const page = await logctl(["agents", AGENT_IP], { endpoint });
      assert.deepEqual([page.code, page.stderr], [0, ""]);
      const text = page.stdout.toString();
      assert.match(text, /^agent harness: online, host /);
      assert.match(text, new RegExp(`│ +1 │ ${agent.logs}/\\*\\.log │ t +│ (healthy|running) │`));
      const check = await logctl(["agents", "--check"], { endpoint });
      assert.deepEqual([check.code, check.stdout.toString().split(":")[0]], [0, "OK"]);
    });

    test("a warning about the running config is shown as a problem", async () => {
      const before = (await client.get(CONFIG_KEY, { signal })).kv?.value.toString() ?? "";
      const fields = { zone: "$".concat("{zone}") };
      const entry = { path: `${agent.logs}/b`, topic: "t", format: "json", fields };
      await client.put(CONFIG_KEY, JSON.stringify([...JSON.parse(before), entry]), { signal });
      await eventually(async () => {
        const [own] = await agents();
        assert.match(own.status.config.warnings?.join() ?? "", /^entry 2 .*zone/);
      });
      const { stdout } = await logctl(["agents"], { endpoint });
      assert.match(stdout.toString(), /revision \d+: entry 2 .*zone/);
      // The agent skips a value that is replaced before it has read it.
      await client.put(CONFIG_KEY, before, { signal });
      await eventually(async () => assert.equal((await agents())[0].status.config.warnings, undefined));
    });

    test("put rejects a config that the agent would reject, unless --force is given", async () => {
      const before = (await client.get(CONFIG_KEY, { signal })).kv?.modRevision;
      const refused = await logctl(["put", CONFIG_KEY, '[{"path": "/a", "topik": "t"}]'], { endpoint });
      assert.equal(refused.code, 1);
      assert.match(
        refused.stderr,
        /^Error: cannot put \/logagent\/harness\/collect_config: Cannot use collect config: /,
      );
      assert.match(refused.stderr, /unknown field "topik", did you mean "topic"\?/);
      assert.match(refused.stderr, /\(use --force to put it anyway\)\n$/);
      const noJson = await logctl(["put", CONFIG_KEY], { endpoint, stdin: "[{" });
      assert.match(noJson.stderr, /invalid JSON at line 1, column 3/);
      assert.equal((await client.get(CONFIG_KEY, { signal })).kv?.modRevision, before);
      const forced = await logctl(["put", CONFIG_KEY, "not JSON", "--force"], { endpoint });
      assert.equal(forced.code, 0);
      await eventually(async () => {
        const [own] = await agents();
        assert.equal(own.configState, "refused");
        assert.match(own.problems[0], /^revision \d+ rejected: .*invalid JSON/);
        assert.equal(own.status.config.applied, before);
      });
      for (const which of [[], [AGENT_IP]]) {
        const check = await logctl(["agents", ...which, "--check"], { endpoint });
        assert.equal(check.code, 1);
        assert.match(check.stdout.toString(), /^harness: revision \d+ rejected: .*invalid JSON.*\n$/);
      }
      const page = await logctl(["agents", AGENT_IP], { endpoint });
      assert.match(page.stdout.toString(), /^ {2}critical: revision \d+ rejected: /m);
      assert.ok(page.stdout.toString().includes(`${agent.logs}/*.log`), "the list that runs is shown");
    });

    test("put rejects a field that the target agent's version does not know", async () => {
      const key = "/logagent/elder/collect_config";
      const { kv } = await client.get(STATUS_KEY, { signal });
      const status = JSON.parse(kv?.value.toString() ?? "");
      const older = { ...status, ip: "elder", version: "0.0.1", knownFields: ["path", "topic"] };
      await client.put("/logagent/elder/status", JSON.stringify(older), { signal });
      const value = JSON.stringify([{ path: `${agent.logs}/a`, topic: "t", from: "end" }]);
      const { code, stderr } = await logctl(["put", key, value], { endpoint });
      assert.equal(code, 1);
      assert.match(
        stderr,
        /entry 1 has the field "from", which agent elder \(version 0\.0\.1\) does not support/,
      );
      assert.equal((await client.get(key, { signal })).kv, undefined);
      await client.delete("/logagent/elder/status", { signal });
      assert.equal((await logctl(["put", key, value], { endpoint })).code, 0);
      const list = await agents();
      assert.deepEqual(
        list.map((one: { agent: string; state: string }) => [one.agent, one.state]),
        [
          ["elder", "absent"],
          [AGENT_IP, "alive"],
        ],
      );
    });

    test("an unknown agent is an error, and so is --check without any agents", async () => {
      const unknown = await logctl(["agents", "10.0.0.99"], { endpoint });
      assert.equal(unknown.code, 1);
      assert.match(unknown.stderr, /^Error: no agent 10\.0\.0\.99 under \/logagent\/: /);
      const none = await logctl(["agents", "--check", "--prefix", "/other"], { endpoint });
      assert.deepEqual([none.code, none.stderr], [1, ""]);
      assert.match(none.stdout.toString(), /^FAILED: no agents under \/other\/: .*\n$/);
    });

    test("--prefix selects a separate fleet", async () => {
      const { stdout, stderr } = await logctl(["agents", "--prefix", "/other/", "-w", "json"], { endpoint });
      assert.deepEqual([stdout.toString(), stderr], ["[]\n", "No agents under /other/\n"]);
    });

    test("a fleet larger than one page is read completely", async () => {
      const operations = Array.from({ length: 1_150 }, (_, i) => ({
        kind: "put" as const,
        key: `/large/agent-${String(i).padStart(4, "0")}/collect_config`,
        value: "[]",
      }));
      for (let at = 0; at < operations.length; at += 100) {
        await client.txn({ success: operations.slice(at, at + 100) }, { signal });
      }
      const { stdout } = await logctl(["agents", "--prefix", "/large", "-w", "json"], { endpoint });
      assert.equal(JSON.parse(stdout.toString()).length, 1_150);
    });
  });
}
