import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { epochsKey } from "../../../../conf/fleet/keys.ts";
import { RestoreDetector } from "../../../../logagent/control/identity/restore-detector.ts";
import { identityFile, StoredIdentity } from "../../../../logagent/control/identity/stored-identity.ts";
import { ClientError } from "../../../../store/client/client-error.ts";
import { seedCount } from "../../../support/seed-count.ts";
import { checkInvariant } from "../../../support/simulation/violation.ts";
import { History } from "../store/history.ts";
import { configKey } from "./events.ts";
import { Fleet } from "./fleet.ts";
import { DATA_DIR, Server } from "./server.ts";
import type { SimAgent } from "./sim-agent.ts";

const SEEDS = seedCount({ ci: 10, all: 30 });
const KEY = epochsKey({ queries: "/logagent/named/questions/" });
/** An epoch follows a line within a minute and one poll of the status. */
const EPOCH_SECONDS = 66;

suite("a host with snapshots", () => {
  test(`renews its IDs after each restore and at no other time, for ${SEEDS} seeds`, runSeeds);

  test("the seeds detect tasks that start before the check", async (t) => {
    t.mock.method(RestoreDetector.prototype, "check", async () => undefined);
    t.mock.method(RestoreDetector.prototype, "observe", () => undefined);
    await assert.rejects(runSeeds, /a pos has one line/);
  });

  test("the seeds detect an epoch that is published although it is not durable", async (t) => {
    const { save } = StoredIdentity.prototype;
    t.mock.method(StoredIdentity.prototype, "save", function (this: StoredIdentity) {
      return save.call(this).then(() => true);
    });
    await assert.rejects(runSeeds, /only a restore renews/);
  });

  test("detects every restore of one snapshot, and renews the journal's salt", async () => {
    const host = await Host.start();
    const snapshot = await host.server.snapshot();
    const salts = new Set<string | undefined>();
    for (let round = 0; round < 12; round += 1) {
      await host.ship(6);
      await host.stop();
      await host.restore(snapshot);
      salts.add(host.agent.tasks[0]?.sender.idSalt);
    }
    assert.equal(salts.size, 12);
  });

  test("detects a restore after a start without the store, however long it has shipped", async () => {
    const host = await Host.start();
    const snapshot = await host.server.snapshot();
    await host.stop();
    await host.boot();
    await host.stop();
    host.server.isCutOff = true;
    await host.restore(snapshot);
    for (let round = 0; round < 3; round += 1) await host.ship(EPOCH_SECONDS);
    assert.deepEqual([host.fleet.linesShipped, host.renewals], [5, 0]);
    host.server.isCutOff = false;
    await host.fleet.pass(20);
    assert.equal(host.renewals, 1);
  });

  test("an idle process that resumes from a memory snapshot renews its IDs when it reconnects", async () => {
    const host = await Host.start();
    const future = await host.server.snapshot();
    host.server.isCutOff = true;
    future.address = host.server.address;
    await host.fleet.start(future);
    future.lines += 1;
    await host.fleet.pass(40);
    for (const agent of host.fleet.agentsOn(future)) host.fleet.kill(agent);
    host.server.isCutOff = false;
    await host.fleet.pass(20);
    await host.ship(1);
    assert.deepEqual([host.fleet.linesShipped, host.renewals], [3, 1]);
  });

  for (const [delivery, keepsId] of [
    ["exactly-once", true],
    ["at-least-once", false],
  ] as const)
    test(`a file with a position in Kafka ${keepsId ? "keeps" : "renews"} its ID if its entry is now ${delivery}`, async () => {
      const host = await Host.start();
      const [checkpoint] = host.agent.checkpoints.all();
      assert.ok(checkpoint);
      checkpoint.mirrored = { writer: 1 };
      host.agent.checkpoints.touch(checkpoint);
      await host.stop();
      const snapshot = await host.server.snapshot();
      await host.boot();
      await host.stop();
      host.putConfig({ delivery });
      await host.restore(snapshot);
      assert.equal(host.renewals, 1);
      assert.equal(host.agent.checkpoints.get(checkpoint.id) !== undefined, keepsId);
    });

  test("a duplicate agent neither causes a renewal nor hides a restore", async () => {
    const host = await Host.start();
    const snapshot = await host.server.snapshot();
    await host.ship(EPOCH_SECONDS);
    await host.fleet.start(Object.assign(new Server("m1"), { ip: "named", address: "10.0.0.2", lines: 1 }));
    await host.fleet.pass(20);
    await host.stop();
    await host.restore(snapshot);
    assert.deepEqual(host.fleet.renewals, [host.server]);
  });

  test("a snapshot that boots beside its running original shares no pos", async () => {
    const host = await Host.start();
    const copy = Object.assign(await host.server.snapshot(), { address: "10.0.0.2" });
    await host.fleet.start(copy);
    await host.fleet.pass(15);
    copy.lines += 1;
    await host.ship(1);
    assert.deepEqual([host.fleet.linesShipped, host.renewals], [3, 1]);
  });

  test("detects a restore after a run that no status has shown to ship", async (t) => {
    t.mock.method(RestoreDetector.prototype, "observe", () => undefined);
    const host = await Host.start();
    const snapshot = await host.server.snapshot();
    await host.ship(1);
    await host.stop();
    await host.restore(snapshot);
    assert.equal(host.renewals, 1);
  });

  test("an idle host writes no epoch, to the store or to its disk", async (t) => {
    const host = await Host.start();
    const before = host.fleet.store.get(KEY);
    const rename = t.mock.method(host.server.disk, "rename");
    await host.fleet.pass(700);
    assert.equal(rename.mock.callCount(), 0);
    await host.stop();
    assert.ok(before);
    assert.equal(host.fleet.store.get(KEY)?.modRevision, before.modRevision);
  });

  test("ships without permission for the key", async (t) => {
    const { range } = History.prototype;
    t.mock.method(History.prototype, "range", function (this: History, ...args: Parameters<typeof range>) {
      if (args[0] !== KEY) return range.apply(this, args);
      throw new ClientError("Rejected", "denied", {
        detail: "etcdserver: permission denied",
        retryable: false,
      });
    });
    assert.equal((await Host.start()).fleet.linesShipped, 1);
  });
});

/** None of these events is evidence of a restore. */
const HARMLESS: Readonly<Record<string, (host: Host) => Promise<void>>> = {
  reboot: async (host) => {
    await host.stop();
    await host.boot();
  },
  "power loss at some write": async (host) => {
    host.server.disk.powerOffAfter(Math.floor(host.fleet.random.next() * 40));
    await host.ship(host.fleet.pick([1, 6, EPOCH_SECONDS]));
    host.crash();
    await host.boot();
  },
  "restored store": async (host) => {
    const backup = host.fleet.store.backup();
    await host.ship(EPOCH_SECONDS);
    host.fleet.store = backup;
  },
  "replaced store": async (host) => {
    host.fleet.store = new History();
    host.putConfig();
  },
  "invalid value": async (host) => host.fleet.store.put(KEY, "{"),
  "downgrade and upgrade": async (host) => {
    await host.stop();
    const file = identityFile({ disk: host.server.disk, dataDir: DATA_DIR });
    await file.write({ ...(await file.read()), timeline: undefined });
    await host.boot();
  },
};

async function runSeeds(): Promise<void> {
  for (let seed = 1; seed <= SEEDS; seed += 1) {
    const host = await Host.start(seed);
    const { fleet } = host;
    const describe = () => `seed ${seed}: ${fleet.scenario.join(", ")}`;
    for (let restores = 0; restores < 2; restores += 1) {
      await host.ship(fleet.pick([0, 1, 6]));
      const snapshot = await host.server.snapshot();
      const [name, event] = fleet.pick(Object.entries(HARMLESS));
      fleet.scenario.push(name);
      await host.ship(0);
      await event(host);
      const crashes = fleet.pick([true, false]);
      await host.ship(crashes ? EPOCH_SECONDS : 1);
      checkInvariant("only a restore renews the IDs", host.renewals === restores, describe);
      if (crashes) host.crash();
      else await host.stop();
      await host.restore(snapshot);
      checkInvariant("a restore renews the IDs once", host.renewals === restores + 1, describe);
      const [checkpoint] = host.agent.checkpoints.all();
      checkInvariant("a restored host ships", checkpoint?.offset === host.server.lines, describe);
    }
  }
}

/** One machine with an explicit agent ID, so that nothing but a restore renews its file IDs. */
class Host {
  readonly fleet: Fleet;
  readonly server = Object.assign(new Server("m0"), { ip: "named", address: "10.0.0.1", hasFastLink: true });

  private constructor(seed: number) {
    this.fleet = new Fleet(seed);
  }

  /** Resolves once the agent has shipped a line. */
  static async start(seed = 1): Promise<Host> {
    const host = new Host(seed);
    host.putConfig();
    await host.boot();
    await host.ship(6);
    return host;
  }

  get agent(): SimAgent {
    return this.fleet.agentsOn(this.server)[0] ?? assert.fail("no agent runs");
  }

  get renewals(): number {
    return this.fleet.renewals.length;
  }

  putConfig(options: object = {}): void {
    this.fleet.store.put(configKey("named"), JSON.stringify([{ path: "/a.log", topic: "a", ...options }]));
  }

  async boot(): Promise<void> {
    await this.fleet.start(this.server);
    await this.fleet.pass(3);
  }

  async ship(seconds: number): Promise<void> {
    this.server.lines += 1;
    await this.fleet.pass(seconds);
  }

  stop(): Promise<void> {
    return this.fleet.stop(this.agent);
  }

  crash(): void {
    this.fleet.kill(this.agent);
    this.server.disk.crash(this.fleet);
  }

  /** A new line is waiting when the agent starts. */
  async restore(snapshot: Server): Promise<void> {
    await this.server.restore(snapshot);
    this.server.lines += 1;
    await this.boot();
  }
}
