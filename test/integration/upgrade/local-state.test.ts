// Today's commands on the disk buffer, the withheld lines, the store login and the watermarks of the releases. These
// tests import nothing from the agent, so that they hold however it reads its data directory.
import assert from "node:assert/strict";
import { appendFileSync, readdirSync, readFileSync, statSync, utimesSync, writeFileSync } from "node:fs";
import path from "node:path";
import { suite, test } from "node:test";
import { openClient, startLogstore } from "../../support/harness.ts";
import { eventually, freePort, runBin, spawnBin } from "../../support/process.ts";
import { FakeCluster } from "../../unit/logagent/outputs/kafka/fake-cluster.ts";
import { extractFixture, HOST, lines, type Release, releasesFrom, relocate } from "./fixture.ts";
import { CALL, connect, ROOT } from "./store-state.ts";

const PATIENT = { timeoutMs: 60_000 } as const;
const RELEASE_REVISION_MAX = 20;
const WATERMARK_KEY = `/logagent/${HOST.address}/questions/watermark`;
const ERROR_LINE = /"level":[56]0/;

for (const release of releasesFrom("ed8ead8b")) {
  suite(`the agent after an upgrade from ${release}`, () => {
    test("ships every line of the disk buffer once and in order, and then removes the copies", async () => {
      await using host = await upgradedHost(release, "disk-buffer");
      const copies = () => readdirSync(host.file("data/disk-buffer"));
      assert.equal(copies().length, 2);
      {
        await using agent = await host.start();
        await host.drained();
        await eventually(() => assert.deepEqual(copies(), []), PATIENT);
        assert.equal((await agent.stop()).code, 0);
        assert.doesNotMatch(agent.output(), ERROR_LINE);
      }
      assert.deepEqual(host.received(), linesOf(lines("app", 2_001, 4_100)));
      const audit = await runBin("logagent", [
        "audit",
        "--config",
        host.file("agent.yaml"),
        "--output",
        "json",
      ]);
      assert.equal(audit.code, 0, audit.stdout + audit.stderr);
      const { totals, losses } = JSON.parse(audit.stdout);
      assert.partialDeepStrictEqual(totals, {
        acked: lines("app", 1, 4_100).length,
        lost: 0,
        lossesUnknown: 0,
      });
      assert.deepEqual(losses, []);
    });

    // The entry no longer has any rules, so only the release's files can tell which lines were withheld.
    test("logctl replay --withheld sends exactly the sampled and skipped lines, and no filtered one", async () => {
      await using host = await upgradedHost(release, "withheld");
      const written = linesOf(host.read("logs/app.log.1") + host.read("logs/app.log"));
      const shipped = new Set(linesOf(host.read("shipped.txt")));
      const withheld = written.filter((line) => !shipped.has(line) && !line.includes("debug"));
      await using agent = await host.start();
      await host.drained();
      assert.deepEqual(host.received(), []);

      const [since = ""] = written[0]?.split(" ") ?? [];
      const status = await host.logctl("replay", "--withheld", "--since", since, "--wait");
      assert.deepEqual(host.received().toSorted(), withheld.toSorted());
      assert.partialDeepStrictEqual(status, { state: "done", records: withheld.length });
      assert.doesNotMatch(status.hosts[0].notes.join(), /inexact/);
      assert.doesNotMatch(agent.output(), ERROR_LINE);
    });

    test("logs in to the store with its saved login while the controller is down", async () => {
      const root = extractFixture(release, "login");
      const file = (name: string) => path.join(root, name);
      const saved = readFileSync(file("data/store-login.json"), "utf8");
      const { user, password } = JSON.parse(saved);
      await using store = await startLogstore();
      {
        using client = openClient(store.endpoint);
        await client.auth.roleAdd("root", CALL);
        for (const login of [ROOT, { user, password }]) {
          await client.auth.userAdd(login.user, { ...CALL, password: login.password });
          await client.auth.userGrantRole({ user: login.user, role: "root" }, CALL);
        }
        await client.auth.enable(CALL);
      }
      writeFileSync(file("token"), "unused\n");
      const login = { url: `https://127.0.0.1:${await freePort()}`, tokenFile: file("token") };
      const config = {
        ip: "node-a",
        store: { endpoints: [store.endpoint], login },
        sink: { type: "file", path: file("out") },
        dataDir: file("data"),
        http: "off",
      };
      writeFileSync(file("agent.yaml"), JSON.stringify(config));
      await using _agent = await spawnBin("logagent", ["run", "--config", file("agent.yaml")]);
      using client = connect(store.endpoint, ROOT);
      await eventually(
        async () => assert.ok((await client.get("/logagent/node-a/status", CALL)).kv),
        PATIENT,
      );
      assert.equal(readFileSync(file("data/store-login.json"), "utf8"), saved);
    });
  });
}

for (const release of releasesFrom("c2aeb5a5")) {
  test(`the agent finds damage in the disk buffer with the checksums of ${release}, and ships the other blocks`, async () => {
    await using host = await upgradedHost(release, "disk-buffer");
    // Each line is in the middle of its copy, where only a block's checksum covers it.
    const damaged = ["app 2500", "app 3500"];
    for (const name of readdirSync(host.file("data/disk-buffer"))) {
      const copy = host.file(`data/disk-buffer/${name}`);
      const { atime, mtime } = statSync(copy);
      writeFileSync(copy, readFileSync(copy, "utf8").replace(new RegExp(damaged.join("|")), "bad line"));
      utimesSync(copy, atime, mtime);
    }
    await using _agent = await host.start();
    await eventually(() => assert.equal(host.received().at(-1), "app 4100"), PATIENT);
    const intact = [lines("app", 2_001, 2_398), lines("app", 2_855, 3_455), lines("app", 3_912, 4_100)];
    assert.deepEqual(host.received(), linesOf(intact.join("")));
    const losses = () => linesOf(host.read("data/checkpoints/losses.jsonl"));
    await eventually(() => assert.equal(losses().length, damaged.length), PATIENT);
  });

  suite(`the watermarks of ${release}`, () => {
    test("logctl watermark reports an offline host's watermark and gap from its key", async () => {
      const keys = keysIn(path.join(extractFixture(release, "watermarks"), "keys.tsv"));
      await using store = await startLogstore();
      using client = openClient(store.endpoint);
      for (const [key, value] of keys) await client.put(key, value, CALL);
      assert.deepEqual(await watermarkReport(store.endpoint), [lateHost(keys.get(WATERMARK_KEY)!)]);
      // If the key's digest didn't match the config, the host might ship to any topic by now.
      assert.deepEqual(await watermarkReport(store.endpoint, "other"), []);
    });

    // A key that the agent takes for another data directory's would add a gap.
    for (const hasKey of [false, true])
      test(`the agent keeps the watermark and gap of watermarks.json, ${hasKey ? "with" : "without"} its key`, async () => {
        await using host = await upgradedHost(release, "watermarks");
        const expected = lateHost(host.read("data/watermarks.json"));
        using client = openClient(host.endpoint);
        if (hasKey) await client.put(WATERMARK_KEY, keysIn(host.file("keys.tsv")).get(WATERMARK_KEY)!, CALL);
        const keyRevision = async () => (await client.get(WATERMARK_KEY, CALL)).kv?.modRevision;
        const releasedRevision = await keyRevision();
        // A line that can't be delivered keeps the watermark where the release left it.
        await host.kafka[Symbol.asyncDispose]();
        appendFileSync(host.file("logs/app.log"), "app 7\n");
        await using agent = await host.start();
        await eventually(async () => assert.notEqual(await keyRevision(), releasedRevision), PATIENT);
        assert.deepEqual(await watermarkReport(host.endpoint), [expected]);
        await agent.kill();
      });
  });
}

/** What `logctl watermark` says about each host that is not complete. */
async function watermarkReport(endpoint: string, topic = "app"): Promise<object[]> {
  const flags = ["--endpoints", endpoint, "-w", "json", "--topic", topic, "--since", "2020-01-01T00:00:00Z"];
  const { stdout, stderr } = await runBin("logctl", ["watermark", ...flags]);
  assert.notEqual(stdout, "", stderr);
  const hosts: Record<string, unknown>[] = JSON.parse(stdout).hosts;
  return hosts.map(({ result, completeThrough, gaps }) => ({ result, completeThrough, gaps }));
}

/** The report for a host that is still at the watermark and the gap that a release has saved. */
function lateHost(saved: string): object {
  const { topics, gaps } = JSON.parse(saved);
  const [{ fromMs, toMs, reason }] = gaps;
  const time = (ms: number) => new Date(ms).toISOString();
  return {
    result: "late",
    completeThrough: time(topics[0].throughMs),
    gaps: [{ topic: "app", from: time(fromMs), to: time(toMs), reason }],
  };
}

function keysIn(file: string): Map<string, string> {
  return new Map(linesOf(readFileSync(file, "utf8")).map((row) => row.split("\t") as [string, string]));
}

/** A host on which a release ran, with a store that has one entry without rules, and an empty topic `app`. */
async function upgradedHost(release: Release, name: "disk-buffer" | "withheld" | "watermarks") {
  const root = extractFixture(release, name);
  relocate(root);
  const file = (name: string) => path.join(root, name);
  const read = (name: string) => readFileSync(file(name), "utf8");
  await using resources = new AsyncDisposableStack();
  const store = resources.use(await startLogstore());
  const kafka = resources.use(await FakeCluster.start());
  kafka.clusterId = JSON.parse(read("data/kafka-cluster.json")).clusterId;
  kafka.createTopic("app");
  using client = openClient(store.endpoint);
  const entries = [{ path: file("logs/app.log"), topic: "app" }];
  // An earlier revision than the release has run would mean that the store was restored.
  for (let puts = 0; puts < RELEASE_REVISION_MAX; puts += 1)
    await client.put(`/logagent/${HOST.address}/collect_config`, JSON.stringify(entries), CALL);
  const config = {
    store: { endpoints: [store.endpoint] },
    sink: { brokers: kafka.brokers },
    dataDir: file("data"),
    allow: [file("logs/**")],
    http: "off",
  };
  writeFileSync(file("agent.yaml"), JSON.stringify(config));
  const env = { NODE_OPTIONS: `--import=${import.meta.resolve("./host-addresses.ts")}` };
  const logctl = async (...args: string[]) => {
    const flags = ["--endpoints", store.endpoint, "-w", "json", "--host", HOST.address];
    const { code, stdout, stderr } = await runBin("logctl", [...args, ...flags]);
    assert.equal(code, 0, stdout + stderr);
    return JSON.parse(stdout);
  };
  const started = resources.move();
  return {
    file,
    read,
    logctl,
    endpoint: store.endpoint,
    kafka,
    start: () =>
      spawnBin("logagent", ["run", "--config", file("agent.yaml")], { env, readyLine: "agent is ready" }),
    drained: () => eventually(() => logctl("verify", "--drained"), PATIENT),
    received: () => kafka.log("app").lines,
    [Symbol.asyncDispose]: () => started.disposeAsync(),
  };
}

function linesOf(text: string): string[] {
  return text.split("\n").slice(0, -1);
}
