import assert from "node:assert/strict";
import { test } from "node:test";
import { AGENT_IP } from "../../support/harness.ts";
import { eventually } from "../../support/process.ts";
import { BACKLOG, HOST, PATIENT, SLOW, startHost } from "./ledger-fixture.ts";

test("a drained host is listed until it is dismissed, and owes nothing", async () => {
  await using host = await startHost();
  const { agent, exits, json, entry } = host;
  await host.put(entry("app"));
  await host.write("app", "one\n");
  await exits(0, "verify", HOST, "--drained");
  await agent.running().stop();
  assert.match(await exits(4, "watermark"), /--dismiss --host/);
  assert.partialDeepStrictEqual(await json(0, "agents", "--group=web"), [
    { agent: AGENT_IP, state: "absent" },
  ]);
  assert.match(await exits(0, "agents", AGENT_IP), /--dismiss --host/);
  assert.deepEqual(await json(0, "watermark", "--dismiss", "--group=web"), {
    dismissed: [AGENT_IP],
    hosts: [{ agent: AGENT_IP, result: "dismissed", stop: "drained", owed: [] }],
  });
  assert.equal(await exits(0, "agents", "--count"), "0\n");
});

for (const hasOwnConfig of [false, true])
  test(`--drained names an offline member that ${hasOwnConfig ? "has a config" : "has no keys"} of its own`, async () => {
    await using host = await startHost();
    await host.put(host.entry("app"));
    if (hasOwnConfig) await host.exits(0, "put", `/logagent/${AGENT_IP}/collect_config`, "[]");
    await host.write("app", "one\n");
    await host.exits(0, "watermark", "--wait=1m");
    await host.agent.running().stop();
    assert.match(await host.exits(3, "verify", "--group=web", "--drained", "--timeout=1s"), /offline/);
  });

test("the agent's own login can dismiss its host, but not acknowledge its loss, which stays", async () => {
  await using host = await startHost();
  const { agent, exits, entry } = host;
  await host.put(entry("app", SLOW));
  await host.lose("app");
  await agent.running().stop();
  await exits(0, "fleet", "enroll", "--ip", AGENT_IP);
  await exits(0, "user", "add", "hook:secret");
  await exits(0, "user", "grant-role", "hook", `logagent-${AGENT_IP}`);
  await exits(0, "user", "add", "root:secret");
  await exits(0, "auth", "enable");
  await exits(0, "--user=hook:secret", "watermark", "--dismiss", HOST);
  assert.match(
    await exits(3, "--user=hook:secret", "watermark", HOST, "--acknowledge=mine"),
    /no write permission/,
  );
  await exits(5, "--user=root:secret", "watermark");
  await exits(0, "--user=root:secret", "watermark", HOST, "--acknowledge=known");
  assert.match(await exits(0, "--user=root:secret", "watermark"), /acknowledged by root at .*: known/);
});

for (const [what, text] of [
  ["a backlog", BACKLOG],
  ["an unfinished line", "one\ntw"],
] as const)
  test(`--dismiss --group keeps a host that stopped with ${what}`, async () => {
    await using host = await startHost();
    await host.put(host.entry("app", SLOW));
    await host.write("app", text);
    await host.agent.running().stop();
    assert.partialDeepStrictEqual(await host.json(4, "watermark", "--dismiss", "--group=web"), {
      hosts: [{ result: "kept", stop: "pending", owed: [{ topic: "app" }] }],
    });
  });

test("a crashed host is dismissed only by name, which is on record until it returns", async () => {
  await using host = await startHost();
  const { agent, exits, json, entry } = host;
  await host.put(entry("app"));
  await host.write("app", "one\n");
  await exits(0, "watermark", "--wait=1m");
  await agent.kill();
  // As if its lease had expired.
  await exits(0, "del", `/logagent/${AGENT_IP}/status`);
  assert.match(await exits(4, "watermark", "--dismiss", "--group=web"), /crashed.*\n {2}owes app/);
  await exits(4, "watermark");
  assert.match(await exits(0, "watermark", "--dismiss", HOST), /owes app/);
  assert.partialDeepStrictEqual(await json(0, "watermark"), {
    verdict: "acknowledged",
    hosts: [{ acknowledged: [{ topic: "app", fate: "possibly-lost" }] }],
  });
  await agent.restart();
  await eventually(async () => assert.equal((await json(0, "watermark")).verdict, "complete"), PATIENT);
});

test("an offline host owes the earlier hours of an entry that it never ran, and no others", async () => {
  await using host = await startHost();
  const { agent, exits, entry, put } = host;
  const perHost = entry("db", { topic: `db-\${ip}` });
  await put(entry("app"), perHost);
  await host.write("app", "one\n");
  const passed = ["watermark", "--until", new Date().toISOString()];
  await exits(0, ...passed, "--wait=1m");
  await agent.running().stop();
  await put(perHost, entry("app", SLOW), entry("paused", { off: true }));
  await exits(0, ...passed);
  await put(entry("app"), perHost, entry("orders"));
  await exits(4, ...passed, "--topic=orders");
  await exits(0, ...passed, "--topic=app");
  await put(entry("app"), perHost, entry("orders", { topic: "app" }));
  assert.match(await exits(4, ...passed, "--topic=app"), /never run/);
  await exits(0, ...passed, `--topic=db-${AGENT_IP}`);
});

test("agents --problem --ignore passes for a path that the host lacks, and still fails for a loss", async () => {
  await using host = await startHost();
  const count = (...flags: string[]) => host.exits(0, "agents", "--problem", "--count", ...flags);
  await host.put(host.entry("app", SLOW), host.entry("nginx/*", { topic: "web" }));
  await eventually(async () => assert.match(await host.exits(0, "agents"), /waiting for file/), PATIENT);
  assert.deepEqual([await count(), await count("--ignore=no-matching-file")], ["1\n", "0\n"]);
  await host.lose("app");
  await eventually(async () => assert.equal(await count("--ignore=no-matching-file"), "1\n"), PATIENT);
});
