// Today's commands on the disk buffer, the withheld lines and the store login of the releases. These tests import
// nothing from the agent, so that they hold however it reads its data directory.
import assert from "node:assert/strict";
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { suite, test } from "node:test";
import { openClient, startLogstore } from "../../support/harness.ts";
import { eventually, freePort, runBin, spawnBin } from "../../support/process.ts";
import { FakeCluster } from "../../unit/logagent/outputs/kafka/fake-cluster.ts";
import { extractFixture, HOST, lines, type Release, releasesFrom, relocate } from "./fixture.ts";
import { CALL, connect, ROOT } from "./store-state.ts";

const PATIENT = { timeoutMs: 60_000 } as const;
const RELEASE_REVISION_MAX = 20;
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

/** A host on which a release ran, with a store that has one entry without rules, and an empty topic `app`. */
async function upgradedHost(release: Release, name: "disk-buffer" | "withheld") {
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
