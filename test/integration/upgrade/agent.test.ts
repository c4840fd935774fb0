// Today's agent on the data folders of the releases. No store is running, so it has only its last good config.
import assert from "node:assert/strict";
import { once } from "node:events";
import { appendFileSync, mkdirSync, readFileSync, renameSync, writeFileSync } from "node:fs";
import { createConnection } from "node:net";
import path from "node:path";
import { suite, test } from "node:test";
import { pino } from "pino";
import { ClusterPin } from "../../../kafka/cluster/cluster-pin.ts";
import type { KafkaOptions } from "../../../kafka/options.ts";
import { eventually, freePort, runBin, spawnBin } from "../../support/process.ts";
import { extractFixture, RELEASES, type Release, releasesFrom, relocate } from "./fixture.ts";

/** Replays the recorded export from the cursor on, and then waits as `--follow` does. */
const JOURNALCTL = `#!/bin/sh
if [ "$1" = --version ]; then echo "systemd 252"; exit; fi
cursor=
for arg; do case $arg in --cursor=*) cursor=\${arg#--cursor=} ;; esac; done
sed -n "/^__CURSOR=$cursor/,\\$p" "$(dirname "$0")/../journal.export"
exec sleep 60
`;

/** A host on which a release ran, with today's agent installed. */
async function upgradedHost(release: Release) {
  const root = extractFixture(release, "agent");
  const syslogPort = await freePort();
  relocate(root, { syslogPort });
  const file = (name: string) => path.join(root, name);
  const read = (name: string) => readFileSync(file(name), "utf8");
  mkdirSync(file("bin"));
  writeFileSync(file("bin/journalctl"), JOURNALCTL, { mode: 0o755 });
  const config = {
    store: { endpoints: [`unix://${file("no-store")}`] },
    sink: { type: "file", path: file("out") },
    dataDir: file("data"),
    allow: [file("logs/**"), file("journal/**")],
    http: "off",
  };
  writeFileSync(file("agent.yaml"), JSON.stringify(config));
  const env = {
    PATH: `${file("bin")}:${process.env.PATH}`,
    NODE_OPTIONS: `--import=${import.meta.resolve("./host-addresses.ts")}`,
  };
  return {
    file,
    read,
    syslogPort,
    start: () => spawnBin("logagent", ["run", "--config", file("agent.yaml")], { env }),
    shipped: (topic: string, text: string) =>
      eventually(() => assert.equal(read(`out/${topic}.log`), text), { timeoutMs: 90_000 }),
    async audit() {
      const args = ["audit", "--config", file("agent.yaml"), "--output", "json"];
      const { code, stdout, stderr } = await runBin("logagent", args, { env });
      assert.equal(code, 0, stderr);
      return JSON.parse(stdout);
    },
  };
}

// Concurrent, because each agent first waits a few seconds for the store. The limit also applies within each inner suite,
// and keeps the agents of all releases from starving each other.
suite("the agent after an upgrade", { concurrency: 2 }, () => {
  for (const release of RELEASES) {
    suite(`from ${release}`, () => {
      test("resumes at its checkpoint, and keeps its identity, file ids and losses", async () => {
        const host = await upgradedHost(release);
        const [app, jobs] = [host.file("logs/app.log"), host.file("logs/jobs.log")];
        // The release chose the ids at random.
        const [appId, jobsId] = host.read("data/checkpoints/checkpoints").match(/(?<="id":")\w+/g) ?? [];
        const lossJournal = host.read("data/checkpoints/losses.jsonl");
        {
          await using agent = await host.start();
          await host.shipped("app", "app 4\napp 5\napp 6\n");
          appendFileSync(app, "app 7\n");
          await host.shipped("app", "app 4\napp 5\napp 6\napp 7\n");
          assert.equal((await agent.stop()).code, 0);
          assert.doesNotMatch(agent.output(), /"level":[56]0/);
        }
        assert.equal(host.read("out/app.log"), "app 4\napp 5\napp 6\napp 7\n");

        const { ip, partitionBy } = JSON.parse(host.read("data/identity.json"));
        assert.deepEqual({ ip, partitionBy }, { ip: "192.0.2.10", partitionBy: "192.0.2.10" });

        const { files, totals, losses } = await host.audit();
        assert.partialDeepStrictEqual(files, [{ id: appId, path: app, seen: 42, acked: 42, lost: 0 }]);
        assert.partialDeepStrictEqual(totals, { seen: 56, acked: 49, lost: 7, lossesUnknown: 1, held: 0 });
        const loss = { file: jobsId, path: jobs, topic: "jobs", reason: "gone while nobody held it" };
        assert.partialDeepStrictEqual(losses, [
          { ...loss, number: 1, from: 7, to: 14 },
          { ...loss, number: 2, from: 14, to: "unknown" },
        ]);
        assert.equal(host.read("data/checkpoints/losses.jsonl"), lossJournal);
      });

      test("finishes a file that was rotated during the upgrade", async () => {
        const host = await upgradedHost(release);
        renameSync(host.file("logs/app.log"), host.file("logs/app.log.1"));
        writeFileSync(host.file("logs/app.log"), "app 7\n");
        await using _agent = await host.start();
        await host.shipped("app", "app 4\napp 5\napp 6\napp 7\n");
      });
    });
  }

  for (const release of releasesFrom("733b4158")) {
    suite(`with the message inputs and cluster pin of ${release}`, () => {
      test("delivers the buffered syslog messages once, and then new ones", async () => {
        const host = await upgradedHost(release);
        await using _agent = await host.start();
        const buffered = "<13>syslog 4\n<13>syslog 5\n<13>syslog 6\n";
        await host.shipped("syslog", buffered);
        await eventually(() =>
          once(createConnection(host.syslogPort, "127.0.0.1").end("<13>syslog 7\n"), "close"),
        );
        await host.shipped("syslog", `${buffered}<13>syslog 7\n`);
      });

      test("runs its group's journal entry from the stored cursor", async () => {
        const host = await upgradedHost(release);
        await using _agent = await host.start();
        await host.shipped("journal", "journal 4\njournal 5\njournal 6\n");
      });

      test("accepts only the pinned Kafka cluster", async () => {
        const clusterFile = path.join(extractFixture(release, "agent"), "data", "kafka-cluster.json");
        const options: Partial<KafkaOptions> = {
          clusterFile,
          clusterId: "auto",
          brokers: ["kafka.example:9092"],
        };
        const pin = new ClusterPin(options as KafkaOptions, {
          logger: pino({ enabled: false }),
          onReplaced: () => assert.fail("the pin was replaced"),
        });
        await assert.rejects(pin.check("another-cluster", { isConfigured: true }), {
          code: "INCONSISTENT_CLUSTER_ID",
        });
        await pin.check("pinned-cluster", { isConfigured: true });
      });
    });
  }
});
