// Today's code on the delivery log and the replay keys of the releases.
import assert from "node:assert/strict";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { suite, test } from "node:test";
import { pino } from "pino";
import { systemClock } from "../../../base/async/clock.ts";
import { nodeDisk } from "../../../base/fs/node-disk.ts";
import { checksumOfKeys, recordKey } from "../../../conf/fleet/segment.ts";
import { DeliveryLog } from "../../../logagent/state/deliveries/delivery-log.ts";
import { openClient, startLogstore } from "../../support/harness.ts";
import { eventually, spawnBin } from "../../support/process.ts";
import { logctl } from "../../unit/ctl/run-logctl.ts";
import { extractFixture, HOST, type Release, releasesFrom, relocate } from "./fixture.ts";
import { CALL } from "./store-state.ts";

function upgraded(release: Release) {
  const root = extractFixture(release, "history");
  relocate(root);
  const file = (name: string) => path.join(root, name);
  const lines = (name: string) => readFileSync(file(name), "utf8").split("\n").slice(0, -1);
  return { file, lines, rows: (name: string) => lines(name).map((line) => line.split("\t")) };
}

for (const release of releasesFrom("4f441aa5")) {
  suite(`the history of an agent after an upgrade from ${release}`, () => {
    test("the delivery log accounts for each record that Kafka got", async () => {
      const { file, rows } = upgraded(release);
      const log = await DeliveryLog.open({
        folder: file("data/checkpoints"),
        disk: nodeDisk,
        hasCheckpoints: true,
        offsetOf: () => undefined,
        clock: systemClock,
        logger: pino({ enabled: false }),
      });
      using reader = await log.read(() => undefined);
      const segments = [];
      for await (const segment of reader.segments()) segments.push(segment);
      const [app, routed] = [file("logs/app.log"), file("logs/routed.log")];
      assert.equal(reader.coveredSinceMs, 0);
      assert.partialDeepStrictEqual(segments, [
        { path: app, topics: ["app"], from: 0, to: 3192, records: 100 },
        { path: routed, topics: ["routed", "second"], from: 0, to: 36, records: 3, filtered: 1 },
        { path: app, topics: ["app"], from: 3192, to: 9792, records: 200 },
        { path: routed, topics: ["routed", "second"], from: 36, to: 45, records: 1, filtered: 0 },
      ]);
      for (const { file: id, from, to, topics, checksum } of segments) {
        const keys = rows("records.tsv").flatMap(([topic = "", pos = ""]) => {
          const offset = Number(pos.split(":")[1]);
          return pos.startsWith(`${id}:`) && offset >= from && offset < to
            ? recordKey(offset, topics.indexOf(topic))
            : [];
        });
        assert.equal(checksumOfKeys(keys), checksum);
      }
    });

    test("logctl lists the replays, and the agent finishes those that were under way", async () => {
      const { file, lines, rows } = upgraded(release);
      await using store = await startLogstore();
      using client = openClient(store.endpoint);
      // The deadlines have passed since the release ran.
      const deadline = `"deadlineMs":${Date.now() + 3_600_000}`;
      for (const [key = "", value = ""] of rows("keys.tsv"))
        await client.put(key, value.replace(/"deadlineMs":\d+/, deadline), CALL);
      // The other entry needs Kafka.
      const entry = { path: file("logs/app.log"), topic: "app" };
      await client.put(`/logagent/${HOST.address}/collect_config`, JSON.stringify([entry]), CALL);
      const history = async () =>
        JSON.parse(String((await logctl(["replay", "history", "-w", "json"], store)).stdout));

      const before = await history();
      assert.partialDeepStrictEqual(before, [
        { kind: "replay", topic: "done", state: "done", records: 300 },
        { kind: "replay", topic: "stopped", state: "running", totalBytes: 9792 },
        { kind: "replay", topic: "canceled", state: "canceled", records: 0 },
        { kind: "repair", state: "running", hosts: [{ agent: HOST.address, state: "waiting" }] },
      ]);

      const config = {
        ip: HOST.address,
        store: { endpoints: [store.endpoint] },
        sink: { type: "file", path: file("out") },
        dataDir: file("data"),
        allow: [file("logs/**")],
        http: "off",
      };
      writeFileSync(file("agent.yaml"), JSON.stringify(config));
      await using _agent = await spawnBin("logagent", ["run", "--config", file("agent.yaml")]);
      const finished = [
        { state: "done", records: 300 },
        { state: "done", records: 300 },
        { state: "canceled", records: 0 },
        { state: "done", records: 2 },
      ];
      await eventually(async () => assert.partialDeepStrictEqual(await history(), finished), {
        timeoutMs: 90_000,
      });
      const written = lines("logs/app.log");
      assert.ok(before[1].records > 0);
      assert.deepEqual(lines("out/stopped.log"), written.slice(before[1].records));
      assert.deepEqual(lines("out/repair.log"), written.slice(1, 3));
      assert.deepEqual(
        ["app", "done", "canceled"].filter((topic) => existsSync(file(`out/${topic}.log`))),
        [],
      );
    });
  });
}
