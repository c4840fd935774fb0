import assert from "node:assert/strict";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { suite, test } from "node:test";
import { CODES } from "../../../../../kafka/error-codes.ts";
import { AgentRack } from "../../../../../logagent/outputs/batching/agent-rack.ts";
import { partitionHash, partitionOf } from "../../../../../logagent/outputs/batching/partitioner.ts";
import { openSink } from "../../../../../logagent/outputs/open-sink.ts";
import type { SinkOptions } from "../../../../../logagent/outputs/options.ts";
import { eventually, temporaryFolder } from "../../../../support/process.ts";
import { partitionFor } from "../batching/partition-for.ts";
import { RecordedFile, testDeps } from "../recorded-file.ts";
import { sinkOptions } from "../sink-options.ts";
import { FakePositionedFile, Fixture, NEVER } from "../transactions/fixture.ts";
import { FakeCluster } from "./fake-cluster.ts";
import { fileFor, within } from "./sink-fixture.ts";

const NAMES = Array.from({ length: 24 }, (_, index) => `file-${index}`);
const soon = () => ({ signal: within(20_000) });

function layoutOf(byPartition: readonly string[]) {
  return { partitions: byPartition.length, racks: { byPartition, names: new Set(byPartition) } };
}

suite("partitionOf() for rack-aware records", () => {
  const hashes = Array.from({ length: 12_000 }, (_, index) =>
    partitionHash(new RecordedFile(`app-${index % 4}`, `10.0.0.${index >> 2}`), undefined),
  );
  const place = (racks: string) =>
    hashes.map((hash) => partitionOf({ hash, localRacks: ["a"] }, layoutOf([...racks])));

  test("spreads files evenly over the local partitions", () => {
    const shares = Map.groupBy(place("abcabcabcabc"), (partition) => partition);
    assert.deepEqual(new Set(shares.keys()), new Set([0, 3, 6, 9]));
    for (const { length } of shares.values()) assert.ok(Math.abs(length - 3_000) < 200, `${length} files`);
  });

  test("moves only the files of a partition that is reassigned to another rack", () => {
    const [before, after] = [place("abcabcabcabc"), place("abcbbcabcabc")];
    assert.deepEqual(new Set(before.filter((partition, file) => partition !== after[file])), new Set([3]));
  });

  test("finds a single local partition among many", () => {
    assert.deepEqual(new Set(place(`${"b".repeat(255)}a`).slice(0, 100)), new Set([255]));
  });
});

/** Three brokers in the racks a, b and c. Broker N is the preferred leader of the partitions N and N + 3 of `t`. */
class Zones implements AsyncDisposable {
  readonly folder = temporaryFolder("racks");
  readonly racksFile = path.join(this.folder, "kafka-racks.json");
  readonly variables = new Map([["zone", "b"]]);
  readonly cluster: FakeCluster;
  readonly producedBytes = { local: 0, remote: 0, unknown: 0 };

  private constructor(cluster: FakeCluster) {
    this.cluster = cluster;
    cluster.racks = ["a", "b", "c"];
    this.createTopic("t");
  }

  static async start(): Promise<Zones> {
    return new Zones(await FakeCluster.start(3));
  }

  createTopic(topic: string): void {
    this.cluster.createTopic(topic, 6);
    for (let partition = 0; partition < 6; partition++) this.cluster.prefer(topic, partition, partition % 3);
  }

  /** Takes the broker in rack b offline, or brings it back. */
  setLocalBroker(state: "online" | "offline"): void {
    if (state === "online") this.cluster.offline.delete(1);
    else this.cluster.offline.add(1);
    for (const partition of [1, 4]) this.cluster.lead("t", partition, state === "online" ? 1 : 2);
  }

  /** All sinks have the same data directory, like the runs of one agent. */
  open(options: Partial<SinkOptions> = {}) {
    const clusterFile = path.join(this.folder, "kafka-cluster.json");
    return openSink(
      sinkOptions({ brokers: this.cluster.brokers, clusterFile, ...options }),
      testDeps({
        variables: () => this.variables,
        observer: {
          onError: () => undefined,
          onProduced: ({ locality, bytes }) => {
            this.producedBytes[locality] += bytes;
          },
        },
      }),
    );
  }

  /** Ships a line of each file, and returns their partitions. */
  async ship(sink: ReturnType<Zones["open"]>, key?: Buffer): Promise<number[]> {
    this.cluster.calls.length = 0;
    for (const name of NAMES) {
      const delivery = new RecordedFile(name).next("t", [name]);
      const spans = { ...delivery.spans, ...(key && { keys: key }) };
      await sink.deliver({ ...delivery, spans, isRackAware: true }, soon());
    }
    await sink.flush(soon());
    return NAMES.map((name) => this.cluster.calls.find(({ lines }) => lines.includes(name))?.partition ?? -1);
  }

  async shipInNewRun(options: Partial<SinkOptions> = {}) {
    await using sink = this.open(options);
    const partitions = await this.ship(sink);
    return { partitions, used: new Set(partitions), codes: sink.conditions.map(({ code }) => code) };
  }

  [Symbol.asyncDispose](): Promise<void> {
    return this.cluster[Symbol.asyncDispose]();
  }
}

suite("a Kafka sink with rack-aware deliveries", () => {
  const LOCAL = new Set([1, 4]);
  const HASHED = NAMES.map((name) => partitionFor(new RecordedFile(name), undefined, 6));

  test("keeps each file in its local partition while the broker is offline, also across a restart", async () => {
    await using zones = await Zones.start();
    await using sink = zones.open();
    const first = await zones.ship(sink);
    assert.deepEqual(new Set(first), LOCAL);
    zones.setLocalBroker("offline");
    assert.deepEqual(await zones.ship(sink), first);
    assert.deepEqual(await zones.ship(sink), first);
    assert.deepEqual(await zones.shipInNewRun(), { partitions: first, used: LOCAL, codes: [] });
    zones.setLocalBroker("online");
    assert.deepEqual(await zones.ship(sink), first);
  });

  for (const [locality, arrange] of [
    ["local", () => undefined],
    ["remote", (zones: Zones) => [...LOCAL].map((partition) => zones.cluster.lead("t", partition, 2))],
    ["unknown", (zones: Zones) => zones.variables.clear()],
  ] as const)
    test(`counts bytes by the rack of the actual leader: ${locality}`, async () => {
      await using zones = await Zones.start();
      arrange(zones);
      await zones.shipInNewRun();
      const counted = Object.entries(zones.producedBytes).filter(([, bytes]) => bytes > 0);
      assert.deepEqual(
        counted.map(([name]) => name),
        [locality],
      );
    });

  test("leaves records with a key to the key's hash", async () => {
    await using zones = await Zones.start();
    await using sink = zones.open();
    const key = Buffer.from("user-7");
    const wanted = partitionFor(new RecordedFile("any"), key, 6);
    zones.variables.set("zone", wanted % 3 === 0 ? "b" : "a");
    assert.deepEqual(new Set(await zones.ship(sink, key)), new Set([wanted]));
  });

  test("chooses a local partition in the topic of each route", async () => {
    await using zones = await Zones.start();
    zones.cluster.createTopic("errors", 2);
    await using sink = zones.open();
    for (const name of NAMES) {
      const delivery = new RecordedFile(name).next("t", ["info", "error"]);
      const spans = { ...delivery.spans, routes: Uint8Array.of(0, 1) };
      await sink.deliver({ ...delivery, spans, topics: ["t", "errors"], isRackAware: true }, soon());
    }
    await sink.flush(soon());
    const targets = zones.cluster.calls.map(({ topic, partition }) => `${topic}-${partition}`);
    assert.deepEqual(new Set(targets), new Set(["t-1", "t-4", "errors-1"]));
  });

  test("matches the zone ID by default, and only sink.rack if that is set", async () => {
    await using zones = await Zones.start();
    zones.variables.set("zone", "us-east-1a").set("zone_id", "use1-az2");
    zones.cluster.racks = ["use1-az1", "use1-az2", "rack-us-east-1a"];
    assert.deepEqual((await zones.shipInNewRun()).used, LOCAL);
    assert.deepEqual((await zones.shipInNewRun({ rack: `rack-$\{zone}` })).used, new Set([2, 5]));
  });

  for (const [code, message, arrange] of [
    ["rack-unknown", /does not know its rack/, (zones: Zones) => zones.variables.clear()],
    ["rack-unknown", /does not know its rack/, (zones: Zones) => zones.variables.set("zone", "unknown")],
    [
      "no-local-partition",
      /topic t: .* rack d, .* a, b, c$/,
      (zones: Zones) => zones.variables.set("zone", "d"),
    ],
    ["brokers-without-racks", /topic t/, (zones: Zones) => Object.assign(zones.cluster, { racks: [] })],
  ] as const) {
    test(`falls back to the hash, and reports ${code} until the task ends`, async () => {
      await using zones = await Zones.start();
      arrange(zones);
      await using sink = zones.open();
      await sink.deliver(new RecordedFile("other").next("t", ["not rack-aware"]), soon());
      assert.equal(sink.conditions.length, 0);
      assert.deepEqual(await zones.ship(sink), HASHED);
      assert.equal(sink.conditions[0]?.code, code);
      assert.match(sink.conditions[0]?.message, message);
      assert.equal(existsSync(zones.racksFile), code !== "brokers-without-racks");
      sink.abandon({ topics: ["t"], files: [] });
      assert.deepEqual(sink.conditions, []);
    });
  }

  test("uses a zone that becomes known later", async () => {
    await using zones = await Zones.start();
    zones.variables.clear();
    await using sink = zones.open();
    assert.deepEqual(await zones.ship(sink), HASHED);
    zones.variables.set("zone", "b");
    assert.deepEqual([new Set(await zones.ship(sink)), sink.conditions], [LOCAL, []]);
  });

  test("falls back if it has never seen the offline broker", async () => {
    await using zones = await Zones.start();
    zones.setLocalBroker("offline");
    const { partitions, codes } = await zones.shipInNewRun();
    assert.deepEqual([partitions, codes], [HASHED, ["no-local-partition"]]);
  });

  test("forgets the racks of another cluster, and of a broker that comes back with a new one", async () => {
    await using zones = await Zones.start();
    await zones.shipInNewRun();
    zones.cluster.racks = ["b", "a", "c"];
    assert.deepEqual((await zones.shipInNewRun()).used, new Set([0, 3]));
    zones.cluster.replace("other");
    zones.createTopic("t");
    zones.cluster.offline.add(0);
    for (const partition of [0, 3]) zones.cluster.lead("t", partition, 2);
    assert.deepEqual((await zones.shipInNewRun({ clusterId: "any" })).codes, ["no-local-partition"]);
  });

  test("replaces a damaged file of racks", async () => {
    await using zones = await Zones.start();
    writeFileSync(zones.racksFile, "{");
    assert.deepEqual((await zones.shipInNewRun()).used, LOCAL);
    assert.deepEqual(JSON.parse(readFileSync(zones.racksFile, "utf8")), {
      version: 1,
      clusterId: "fake",
      racks: { 0: "a", 1: "b", 2: "c" },
    });
  });

  test("ships to local partitions if the racks cannot be saved", async () => {
    await using zones = await Zones.start();
    const clusterFile = path.join(zones.folder, "missing", "kafka-cluster.json");
    assert.deepEqual((await zones.shipInNewRun({ clusterFile })).used, LOCAL);
  });

  test("after a reassignment, a file's new lines wait for those in its old partition", async () => {
    await using zones = await Zones.start();
    const { cluster } = zones;
    await using sink = zones.open();
    const partitionOfFile = (file: RecordedFile) =>
      partitionOf({ hash: partitionHash(file, undefined), localRacks: ["b"] }, layoutOf([..."abcabc"]));
    const moved = fileFor((file) => partitionOfFile(file) === 1 && partitionFor(file, undefined, 6) !== 1);
    const free = fileFor((file) => partitionOfFile(file) === 4 && partitionFor(file, undefined, 6) !== 4);
    const deliver = (file: RecordedFile, line: string) =>
      sink.deliver({ ...file.next("t", [line]), isRackAware: true }, soon());
    cluster.script = ({ partition }) => (partition === 1 ? { code: CODES.NOT_ENOUGH_REPLICAS } : undefined);
    await deliver(moved, "first");
    await eventually(() => assert.equal(sink.topic("t").kind, "waiting"));
    assert.deepEqual(
      [sink.canAccept("t", moved, undefined), sink.canAccept("t", free, undefined)],
      [false, true],
    );

    cluster.prefer("t", 1, 0);
    cluster.lead("t", 1, 0);
    await eventually(() => assert.ok(cluster.calls.some(({ node }) => node === 0)));
    const waiting = deliver(moved, "second");
    await deliver(free, "free");
    await eventually(() => assert.equal(free.settledLines, 1));
    assert.deepEqual(cluster.log("t", 4).lines, ["free"]);
    cluster.script = () => undefined;
    await waiting;
    await sink.flush(soon());
    assert.deepEqual([cluster.log("t", 1).lines, cluster.log("t", 4).lines], [["first"], ["free", "second"]]);
  });
});

for (const [rack, partitions, codes] of [
  ["b", [1, 4], []],
  ["d", [0, 1, 2, 3, 4, 5], ["no-local-partition"]],
] as const) {
  test(`a transactional sink in rack ${rack} commits rack-aware lines to the partitions ${partitions}`, async () => {
    const fixture = new Fixture();
    const used = new Set<number>();
    fixture.broker.partitions = 6;
    fixture.broker.racks = layoutOf([..."abcabc"]);
    fixture.broker.hooks.send = ({ partition }) => used.add(partition);
    const deps = { ...fixture.deps, rack: new AgentRack(rack) };
    await using sink = (await fixture.opened({ deps })).sink;
    for (const name of NAMES)
      await sink.deliver({ ...new FakePositionedFile(name).next("t", [name]), isRackAware: true }, NEVER);
    await sink.flush(NEVER);
    assert.equal(fixture.broker.lines("t").length, NAMES.length);
    assert.deepEqual([used, deps.rack.conditions.map(({ code }) => code)], [new Set(partitions), codes]);
  });
}
