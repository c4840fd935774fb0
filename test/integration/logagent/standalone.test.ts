import assert from "node:assert/strict";
import { appendFileSync, rmSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { openClient, startLogstore } from "../../support/harness.ts";
import { freePort, runBin, spawnBin } from "../../support/process.ts";
import { host } from "./standalone-host.ts";

test("collectFile is reloaded, and a bad edit stops nothing, even across a restart", async () => {
  const { at, configure, save, start, command, expect } = host();
  const entry = (name: string) => ({ path: at(`${name}.log`), topic: name });
  configure({ collectFile: "collect.json" });
  save(JSON.stringify([entry("a")]));
  writeFileSync(at("a.log"), "a1\n");
  writeFileSync(at("b.log"), "b1\n");
  await using first = await start();
  await expect("a", "a1\n");
  assert.doesNotMatch(first.output(), /agent ID changed/);

  save(
    Buffer.from(
      `\ufeff${JSON.stringify([entry("a"), entry("b")], null, 2).replaceAll("\n", "\r\n")}`,
      "utf16le",
    ),
  );
  await expect("b", "b1\n");

  save("");
  await first.waitForLine("config rejected");
  rmSync(at("collect.json"));
  await first.waitForLine("Cannot read collectFile");
  appendFileSync(at("b.log"), "b2\n");
  await expect("b", "b1\nb2\n");
  await first.stop();

  save('[{"path": ');
  assert.equal((await command("check")).code, 1);
  appendFileSync(at("b.log"), "b3\n");
  await using second = await start();
  await expect("b", "b1\nb2\nb3\n");
  assert.match(second.output(), /using the last good config/);
});

test("an agent with a local config joins a store without repeating or skipping a line", async () => {
  const { at, configure, start, command, expect } = host();
  const entries = [{ path: at("a.log"), topic: "a" }];
  configure({ collect: entries });
  writeFileSync(at("a.log"), "1\n");
  await using alone = await start();
  await expect("a", "1\n");
  const report = JSON.parse((await command("doctor", "--json")).stdout);
  assert.doesNotMatch(JSON.stringify(report), /"status":"failed"|2379/);
  await alone.stop();

  appendFileSync(at("a.log"), "2\n");
  await using store = await startLogstore();
  configure({ ip: "web1", store: { endpoints: [store.endpoint] } });
  await using client = openClient(store.endpoint);
  await client.put("/logagent/web1/collect_config", JSON.stringify(entries), {
    signal: AbortSignal.timeout(20_000),
  });
  await using _joined = await start();
  await expect("a", "1\n2\n");
});

test("a joining agent keeps its local config until the store has one for it", async () => {
  const { at, configure, start, expect } = host();
  configure({ ip: "web1", collect: [{ path: at("a.log"), topic: "a" }] });
  writeFileSync(at("a.log"), "1\n");
  await using alone = await start();
  await expect("a", "1\n");
  await alone.stop();

  await using store = await startLogstore();
  configure({ ip: "web1", store: { endpoints: [store.endpoint] } });
  await using joined = await start();
  appendFileSync(at("a.log"), "2\n");
  await expect("a", "1\n2\n");

  await using client = openClient(store.endpoint);
  await client.put("/logagent/web1/collect_config", JSON.stringify([{ path: at("a.log"), topic: "b" }]), {
    signal: AbortSignal.timeout(20_000),
  });
  await joined.waitForLine(/"replace":1/);
  appendFileSync(at("a.log"), "3\n");
  await expect("b", "3\n");
});

test("entries in agent.yaml may contain tabs and the word password, and are validated", async () => {
  const { at, configure, command } = host();
  const entry = { path: at("a.log"), topic: 2024, parse: { columns: ["a", "b"], delimiter: "\t" } };
  configure({ collect: [{ ...entry, exclude: ["user password=x"] }] });
  const valid = await command("check");
  assert.equal(valid.code, 0, valid.stderr);
  assert.match(valid.stdout, /1 entry, 1 topic/);

  configure({ collect: [{ ...entry, sinks: ["dr"] }] });
  for (const word of ["check", "run"]) {
    const { code, stderr } = await command(word);
    assert.equal(code, 1);
    assert.match(stderr, /"sinks" has "dr"/);
  }

  configure({ collect: [entry], store: { endpoints: ["http://127.0.0.1:1"] } });
  assert.match((await command("check")).stderr, /"store.endpoints" cannot be used with "collect"/);
});

test("logagent audit --data-dir audits an agent that runs from flags", async () => {
  const { at, expect } = host();
  writeFileSync(at("a.log"), "a1\n");
  const dataDir = ["--data-dir", at("data")];
  const flags = ["--path", at("*.log"), "--topic", "a", "--brokers", `127.0.0.1:${await freePort()}`];
  const env = { LOGAGENT_HTTP: "off", LOGAGENT_SINK_TYPE: "file", LOGAGENT_SINK_PATH: at("out") };
  await using agent = await spawnBin("logagent", ["run", ...flags, ...dataDir], {
    readyLine: "agent is ready",
    env,
  });
  await expect("a", "a1\n");
  await agent.stop();
  const { code, stdout, stderr } = await runBin("logagent", ["audit", ...dataDir]);
  assert.deepEqual([code, stderr], [0, ""]);
  assert.match(stdout, /a\.log/);
});

test("logagent run rejects incomplete or conflicting flags as usage errors", async () => {
  const brokers = ["--brokers", `127.0.0.1:${await freePort()}`];
  for (const [args, message] of [
    [["--path", "a.log"], /--topic and --brokers/],
    [["--path", "a.log", "b.log", "--topic", "t", ...brokers], /in quotes/],
    [["--config", "agent.yaml", "--topic", "t"], /--config cannot be used/],
  ] as const) {
    const { code, stderr } = await runBin("logagent", ["run", ...args]);
    assert.equal(code, 2);
    assert.match(stderr, message);
  }
});
