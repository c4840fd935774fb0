import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import path from "node:path";
import { after, before, suite, test } from "node:test";
import { FILE_BYTES_MAX } from "../../../ctl/fleet/plan/fleet-file.ts";
import { AGENT_IP, type HarnessAgent, type HarnessStore, STORES, startAgent } from "../../support/harness.ts";
import { eventually } from "../../support/process.ts";
import { alive } from "../../unit/ctl/fleet/plan/plan-fixture.ts";
import { logctl } from "../../unit/ctl/run-logctl.ts";

const LONG_TIMEOUT = ["--ask-timeout", "50s"];

for (const [name, start] of Object.entries(STORES)) {
  suite(`logctl plan and export with a real least-privilege agent, against ${name}`, () => {
    let store: HarnessStore;
    let agent: HarnessAgent;
    let login: string[] = [];

    const run = async (args: readonly string[], stdin = "") => {
      const { stdout, ...rest } = await logctl([...login, ...args], { endpoint: store.endpoint, stdin });
      return { ...rest, stdout: stdout.toString() };
    };
    const must = async (...args: string[]) => {
      const { code, stdout, stderr } = await run(args);
      assert.equal(code, 0, stderr);
      return stdout;
    };
    const fileOf = (member: string, pattern = `${agent.logs}/*.log`) =>
      `groups:\n  web:\n    members: [${member}]\n    collect:\n      - {path: ${pattern}, topic: web}\n`;

    before(async () => {
      store = await start();
      await must("user", "add", "root:root");
      await must("user", "grant-role", "root", "root");
      await must("user", "add", "reader:reader");
      await must("role", "add", "reader");
      await must("role", "grant-permission", "reader", "--prefix", "read", "/logagent/");
      await must("user", "grant-role", "reader", "reader");
      const more = JSON.parse(await must("fleet", "enroll", "--ip", AGENT_IP, "-w", "json"));
      await must("auth", "enable");
      login = ["--user", "root:root"];
      agent = await startAgent({ endpoint: store.endpoint, sink: { type: "stdout" }, more });
      writeFileSync(path.join(agent.logs, "a.log"), "one\ntwo\n");
      await eventually(async () =>
        assert.match(await must("get", `/logagent/${AGENT_IP}/status`), /"groups"/),
      );
      await eventually(async () => assert.ok(await must("get", `/logagent/${AGENT_IP}/questions/watermark`)));
    });
    after(async () => {
      await agent?.[Symbol.asyncDispose]();
      await store[Symbol.asyncDispose]();
    });

    test("the agent reports matching files without shipping them, and no key is left behind", async () => {
      const { code, stdout } = await run(["plan", "-f", "-", ...LONG_TIMEOUT], fileOf(AGENT_IP));
      assert.equal(code, 0);
      assert.ok(
        stdout.includes(`on 1 of 1 online host\n        harness: 1 file, 8 B (${agent.logs}/a.log)\n`),
        stdout,
      );
      assert.doesNotMatch(await agent.tasks(), /\.log/);
      assert.equal(
        (await must("get", "/logagent/", "--prefix", "--keys-only")).trim(),
        "/logagent/harness/questions/watermark\n\n/logagent/harness/status",
      );
    });

    test("a rejection exits with 1 and appears in the JSON with the agent's response", async () => {
      const { code, stdout } = await run(
        ["plan", "-f", "-", "-w", "json", ...LONG_TIMEOUT],
        fileOf(AGENT_IP, "/srv/*"),
      );
      const { changes, refusing, matches } = JSON.parse(stdout);
      assert.deepEqual([code, refusing[0].ip], [1, AGENT_IP]);
      assert.deepEqual(changes[0], {
        key: "/logagent/groups/web/collect_config",
        action: "add",
        kind: "group list",
        group: "web",
        entries: [{ action: "add", path: "/srv/*", fields: [{ field: "topic", after: "web" }] }],
        isReordered: false,
        hosts: { alive: 1, away: 0, tooOld: 0 },
      });
      assert.deepEqual(matches.entries[0].answers[0].notes, ["the agent would reject this entry"]);
    });

    test("a read-only user gets the plan without file matches", async () => {
      const { code, stdout } = await run(
        ["plan", "-f", "-", "--user", "reader:reader", ...LONG_TIMEOUT],
        fileOf(AGENT_IP),
      );
      assert.equal(code, 0);
      assert.match(
        stdout,
        /Cannot query the agents for matching files: this user has no permission to write .*\n\nWarning: .*\n\nPlan: 2 keys to add/,
      );
    });

    test("an unresponsive host is named, and --exit-code exits with 1 on drift", async () => {
      await must("put", "/mute/a/status", JSON.stringify(alive("a")["a/status"]));
      const args = ["plan", "-f", "-", "--prefix", "/mute/", "--ask-timeout", "50ms", "--exit-code"];
      const { code, stdout } = await run(args, fileOf("a", "/var/log/a"));
      assert.equal(code, 1);
      assert.match(stdout, /No response in time from 1 host \(a\)/);
    });

    test("planning an exported file shows no changes", async () => {
      await must("put", "/mute/groups/db/collect_config", '[ { "topic": "db", "path": "/var/log/db" } ]');
      await must("put", "/mute/a/groups", "eu db");
      const file = path.join(agent.logs, "fleet.yaml");
      writeFileSync(file, await must("export", "--prefix", "/mute"));
      assert.equal(
        await must("plan", "-f", file, "--prefix", "/mute", "--prune", "--exit-code"),
        "Plan: no changes.\n",
      );
    });
  });
}

test("logctl plan reports unreadable files and usage errors without a store", async () => {
  const errorOf = async (args: readonly string[], stdin: string | Buffer = "") => {
    const { code, stderr } = await logctl(["plan", ...args], { stdin });
    return `${code} ${stderr}`;
  };
  assert.equal(await errorOf(["-f", "/no/such.yaml"]), "1 Error: Cannot use /no/such.yaml: no such file\n");
  assert.match(
    await errorOf(["-f", "-", "--prune"]),
    /^1 Error: Cannot use standard input: it defines no groups/,
  );
  assert.match(
    await errorOf(["-f", "-"], Buffer.alloc(FILE_BYTES_MAX + 1)),
    /^1 .* it is larger than 16 MiB/,
  );
  assert.match(await errorOf(["-f", "-", "--ask", "some"]), /^2 .* expected a number of hosts, or "all"/);
  assert.match(await errorOf([]), /^2 .*--file/);
});
