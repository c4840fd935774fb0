import assert from "node:assert/strict";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { nodeDisk as disk } from "../../../../base/fs/node-disk.ts";
import { createLogger } from "../../../../base/log/logger.ts";
import { agentConfigSchema } from "../../../../conf/agent/config.ts";
import { ClusterPin } from "../../../../kafka/cluster/cluster-pin.ts";
import type { KafkaOptions } from "../../../../kafka/options.ts";
import { DeletedFiles } from "../../../../logagent/inputs/file/registry/deleted-files.ts";
import { DiskBuffer } from "../../../../logagent/inputs/file/registry/disk-buffer.ts";
import { SyslogSources } from "../../../../logagent/inputs/syslog/syslog-sources.ts";
import type { SyslogDeps } from "../../../../logagent/inputs/syslog/types.ts";
import { manifestPath, readManifest } from "../../../../logagent/runtime/own-files/output-manifest.ts";
import { WrittenFiles } from "../../../../logagent/runtime/own-files/written-files.ts";
import { systemPlatform } from "../../../../logagent/runtime/platform.ts";
import { SinkRuntimes } from "../../../../logagent/runtime/sink-runtimes.ts";
import { Taps } from "../../../../logagent/runtime/taps.ts";
import { OwedSince } from "../../../../logagent/state/owed-since.ts";
import { ManualClock } from "../../../support/fakes/manual-clock.ts";
import { eventually, temporaryFolder } from "../../../support/process.ts";
import { unreadable } from "../../../support/unreadable.ts";

const logger = createLogger({ name: "test", level: "fatal" });

function configWith(more = {}) {
  const sink = { type: "file", path: temporaryFolder("out") };
  return agentConfigSchema.parse({ dataDir: temporaryFolder("data"), sink, ...more });
}

function openSinks(config: ReturnType<typeof configWith>): Promise<SinkRuntimes> {
  return SinkRuntimes.open(config, {
    observerOf: () => ({ onError: () => undefined, onThrottle: () => undefined }),
    isAlone: () => true,
    owedSince: new OwedSince(systemPlatform.clock),
    taps: new Taps(),
    own: WrittenFiles.open(config, { isAgent: false }),
    platform: systemPlatform,
    log: logger,
  });
}

function checkCluster(clusterFile: string, id: string): Promise<void> {
  const options: Partial<KafkaOptions> = { clusterFile, clusterId: "auto", brokers: ["127.0.0.1:1"] };
  return new ClusterPin(options as KafkaOptions, { logger, onReplaced: () => undefined }).check(id, {
    isConfigured: true,
  });
}

for (const name of ["disk-buffer", "checkpoints/skipped"])
  test(`SinkRuntimes.open() fails while ${name} is unreadable`, async () => {
    const config = configWith();
    mkdirSync(join(config.dataDir, name), { recursive: true });
    using _ = unreadable(join(config.dataDir, name));
    await assert.rejects(openSinks(config), { code: "EUNREADABLE" });
  });

test("SinkRuntimes.setDeletedFiles() divides the limits among the sinks", async (t) => {
  const setters = [
    t.mock.method(DiskBuffer.prototype, "setLimit"),
    t.mock.method(DeletedFiles.prototype, "setLimit"),
  ];
  await using sinks = await openSinks(configWith({ sinks: { other: { brokers: ["127.0.0.1:1"] } } }));
  sinks.setDeletedFiles({ maxBufferBytes: 100, maxHeldBytes: 40 });
  sinks.setDeletedFiles({ maxBufferBytes: 0 });
  assert.deepEqual(
    setters.map(({ mock }) => mock.calls.map((call) => call.arguments[0])),
    [
      [50, 50, 0, 0],
      [20, 20, undefined, undefined],
    ],
  );
});

for (const content of ["", "\0\0\0", '{"version":1}'])
  test(`ClusterPin sets a file with ${JSON.stringify(content)} aside, and pins the cluster again`, async () => {
    const path = join(temporaryFolder("pin"), "cluster.json");
    writeFileSync(path, content);
    await checkCluster(path, "ours");
    assert.equal(readFileSync(`${path}.damaged`, "utf8"), content);
    await assert.rejects(checkCluster(path, "other"), { code: "INCONSISTENT_CLUSTER_ID" });
  });

test("ClusterPin accepts no cluster while its file is unreadable", async () => {
  const path = join(temporaryFolder("pin"), "cluster.json");
  await checkCluster(path, "ours");
  using _ = unreadable(path);
  await assert.rejects(checkCluster(path, "other"), { code: "ECLUSTERFILE" });
});

test("WrittenFiles keeps an unreadable manifest, and extends it when it is readable", () => {
  const config = configWith();
  const path = manifestPath({ sinkFolder: config.sink.path, dataDir: config.dataDir });
  WrittenFiles.open(config, { isAgent: false }).addTopics(["old"]);
  let files: WrittenFiles;
  {
    using _ = unreadable(path);
    files = WrittenFiles.open(config, { isAgent: false });
    files.addTopics(["new"]);
  }
  files.addTopics(["new"]);
  assert.deepEqual(
    readManifest(path)?.files.map((name) => name.split(".")[0]),
    ["old", "new"],
  );
});

test("SyslogSources reads the unreadable buffer of a removed entry again", async () => {
  const folder = temporaryFolder("syslog");
  const state = join(folder, "tcp-127.0.0.1-5514", "state.json");
  mkdirSync(join(state, ".."));
  writeFileSync(state, JSON.stringify({ version: 1, acked: 0, frame: 0, synced: 0, entry: null }));
  const clock = new ManualClock();
  const deps: Partial<SyslogDeps> = { folder, disk, clock, logger };
  const sources = new SyslogSources(deps as SyslogDeps, () => ({
    kind: "drain",
    sender: { ip: "a", partitionBy: "a" },
  }));
  const code = () => sources.drainStatuses[0]?.problems[0]?.code;
  {
    using _ = unreadable(state);
    await sources.reconcile();
    assert.equal(code(), "syslog-buffer-read-failed");
  }
  clock.advance(60_000);
  await eventually(() => assert.equal(code(), "syslog-buffer-orphaned"));
});
