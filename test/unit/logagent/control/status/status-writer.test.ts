import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import path from "node:path";
import { suite, test } from "node:test";
import { nodeDisk } from "../../../../../base/fs/node-disk.ts";
import { versionedFile } from "../../../../../base/fs/versioned-file.ts";
import type { AgentStatus } from "../../../../../conf/diagnostics/agent-status.ts";
import { buildStatus } from "../../../../../logagent/control/status/build-status.ts";
import { LEASES_KEPT_MAX, PreviousLease } from "../../../../../logagent/control/status/previous-lease.ts";
import { StatusWriter } from "../../../../../logagent/control/status/status-writer.ts";
import { ClientError } from "../../../../../store/client/client-error.ts";
import type {
  Compare,
  KeyValue,
  LeaseTimeToLiveResult,
  Transaction,
  TxnResult,
} from "../../../../../store/client/types.ts";
import { recordedLog } from "../../../../support/fakes/recorded-log.ts";
import { SettlingClock } from "../../../../support/fakes/settling-clock.ts";
import { temporaryFolder } from "../../../../support/process.ts";
import { seededRandom } from "../../../../support/simulation/seeded-random.ts";
import { APPLIED, agentView, taskStatus } from "./task-status.ts";

const KEY = "/logagent/a/status";
const MINUTE_MS = 60_000;
const STILL_HELD =
  "warn status key is held by another lease, possibly from a previous run; waiting for it to expire";
const SAME_IDENTITY = "error another agent has the same agent ID; set a different ip: on one of them";

/** A fake store for the status key and the keys below it. It counts writes. */
class OneKeyStore {
  kv: KeyValue | undefined;
  readonly below = new Map<string, { readonly value: string; readonly lease: bigint }>();
  readonly revoked: bigint[] = [];
  puts = 0;
  transactions = 0;
  failure: Error | undefined;
  /** Whether another client writes the key before each transaction. */
  isContended = false;
  /** The remaining TTL of another holder's lease. By default, the lease is renewed continuously. */
  leftSeconds = () => 30;
  raftTerm = 1;
  #revision = 1;

  async txn({ compare = [], success = [], failure = [] }: Transaction): Promise<TxnResult> {
    if (this.failure !== undefined) throw this.failure;
    this.transactions += 1;
    if (this.isContended) this.put("{}", this.kv?.lease ?? 0n);
    const succeeded = compare.every((one) => this.#holds(one));
    const [operation] = succeeded ? success : failure;
    const header = { clusterId: 1n, memberId: 1n, revision: this.#revision, raftTerm: 1 };
    if (operation?.kind === "put" && operation.key !== KEY) {
      const { key, value, lease = 0n } = operation;
      this.below.set(String(key), { value: String(value), lease });
      return { header, succeeded, responses: [] };
    }
    if (operation?.kind === "delete") {
      this.below.delete(String(operation.key));
      return { header, succeeded, responses: [] };
    }
    if (operation?.kind === "put") {
      this.put(String(operation.value), operation.lease ?? 0n);
      return { header, succeeded, responses: [{ kind: "put", header, prevKv: undefined }] };
    }
    const kvs = this.kv === undefined ? [] : [this.kv];
    return { header, succeeded, responses: [{ kind: "range", header, kvs, more: false, count: kvs.length }] };
  }

  async leaseRevoke(id: bigint): Promise<never> {
    this.revoked.push(id);
    throw new ClientError("LeaseNotFound", "no such lease", { detail: "", retryable: false });
  }

  async leaseTimeToLive(id: bigint): Promise<LeaseTimeToLiveResult> {
    const header = { clusterId: 1n, memberId: 1n, revision: this.#revision, raftTerm: this.raftTerm };
    return { header, id, ttlSeconds: this.leftSeconds(), grantedTtlSeconds: 30, keys: [] };
  }

  put(value: string, lease: bigint): void {
    this.#revision += 1;
    this.puts += 1;
    this.kv = {
      key: Buffer.from(KEY),
      value: Buffer.from(value),
      createRevision: this.kv?.createRevision ?? this.#revision,
      modRevision: this.#revision,
      version: 1,
      lease,
    };
  }

  remove(): void {
    this.kv = undefined;
  }

  status(): AgentStatus {
    assert.ok(this.kv);
    return JSON.parse(this.kv.value.toString()) as AgentStatus;
  }

  #holds(compare: Compare): boolean {
    assert.equal(compare.result, "=");
    if (compare.target === "create") return (this.kv?.createRevision ?? 0) === compare.operand;
    if (compare.target === "lease") return (this.kv?.lease ?? 0n) === compare.operand;
    assert.equal(compare.target, "mod");
    return (this.kv?.modRevision ?? 0) === compare.operand;
  }
}

async function withWriter(
  act: (parts: {
    readonly store: OneKeyStore;
    readonly clock: SettlingClock;
    readonly writer: StatusWriter;
    readonly view: { config: typeof APPLIED; flags: boolean; bytes: number; behind: number };
    readonly lease: { id: bigint; lost: bigint[]; saved: bigint[] };
    readonly messages: () => string[];
  }) => Promise<void>,
  options: { readonly kv?: { readonly lease: bigint }; readonly previous?: bigint } = {},
): Promise<void> {
  const store = new OneKeyStore();
  if (options.kv !== undefined) store.put("{}", options.kv.lease);
  store.puts = 0;
  const clock = new SettlingClock();
  const { log, lines } = recordedLog();
  const view = { config: APPLIED, flags: false, bytes: 0, behind: 0 };
  const lease = { id: 0xan, lost: [] as bigint[], saved: [] as bigint[] };
  const writer = new StatusWriter({
    client: store,
    lease: {
      get id() {
        return lease.id;
      },
      held: async () => lease.id,
      reportLost: (id) => void lease.lost.push(id),
    },
    previousLease: {
      read: async () => options.previous,
      write: async (id) => void lease.saved.push(id),
      wasOurs: (id) => id === options.previous || lease.saved.includes(id),
    },
    key: KEY,
    build: () =>
      buildStatus(
        agentView({
          hasIdentityConflict: () => writer.hasConflict,
          nowMs: () => clock.wallMs(),
          config: () => view.config,
          tasks: () => [taskStatus({ bytesRead: view.bytes, bytesBehind: view.behind })],
          checkpointFailure: () => (view.flags ? "disk full" : undefined),
        }),
      ),
    clock,
    random: seededRandom(1),
    log,
  });
  const stop = new AbortController();
  const running = writer.run(stop.signal);
  try {
    await clock.advance(0);
    const messages = () => lines.map((line) => `${line.level} ${line.msg}`);
    await act({ store, clock, writer, view, lease, messages });
  } finally {
    stop.abort(new Error("the test is over"));
    await running;
  }
}

suite("StatusWriter", () => {
  test("writes under its lease immediately, then rarely while nothing changes", () =>
    withWriter(async ({ store, clock }) => {
      assert.equal(store.kv?.lease, 0xan);
      assert.equal(store.status().config.applied, 7);
      await clock.advance(9 * MINUTE_MS);
      assert.equal(store.puts, 1);
      await clock.advance(2 * MINUTE_MS);
      assert.equal(store.puts, 2);
      assert.ok(Date.parse(store.status().asOf ?? "") >= clock.wallMs() - 2 * MINUTE_MS);
    }));

  test("writes at the interval that a console requests, with the line rate, then returns to normal", () =>
    withWriter(async ({ store, clock, writer }) => {
      await clock.advance(MINUTE_MS);
      writer.setRequestedInterval(10_000);
      await clock.advance(5 * MINUTE_MS + 500);
      assert.ok(store.puts >= 30 && store.puts <= 32, `${store.puts} puts`);
      assert.equal(store.status().linesPerSecond, 0);
      writer.setRequestedInterval(undefined);
      store.puts = 0;
      await clock.advance(9 * MINUTE_MS);
      assert.equal(store.puts, 0);
    }));

  test("saves its lease once while another agent holds the key", () =>
    withWriter(
      async ({ clock, lease, messages }) => {
        await clock.advance(MINUTE_MS);
        assert.deepEqual(messages(), [STILL_HELD, SAME_IDENTITY]);
        assert.deepEqual(lease.saved, [0xan]);
        lease.id = 0xbn;
        await clock.advance(MINUTE_MS);
        assert.deepEqual(lease.saved, [0xan, 0xbn]);
      },
      { kv: { lease: 0xcn } },
    ));

  test("does not mistake contention on the key for another agent", () =>
    withWriter(async ({ store, clock, writer, view, lease, messages }) => {
      lease.id = 0xbn;
      store.isContended = true;
      view.config = { ...APPLIED, applied: { revision: 8, entries: 1, origin: "store" } };
      writer.changed();
      await clock.advance(0);
      assert.equal(writer.hasConflict, false);
      assert.deepEqual(messages(), ["warn status not written, trying again"]);
      store.isContended = false;
      await clock.advance(MINUTE_MS);
      assert.equal(store.status().config.applied, 8);
    }));

  test("writes a config change immediately", () =>
    withWriter(async ({ store, clock, writer, view }) => {
      view.config = { ...APPLIED, failed: { revision: 9, reason: "no" } };
      writer.changed();
      await clock.advance(0);
      assert.equal(store.puts, 2);
      assert.deepEqual(store.status().config.failed, { revision: 9, reason: "no" });
    }));

  test("needs one transaction for a key that it holds, and leaves it alone once another agent has taken it", () =>
    withWriter(async ({ store, clock, writer, view }) => {
      view.config = { ...APPLIED, failed: { revision: 9, reason: "no" } };
      writer.changed();
      await clock.advance(0);
      assert.deepEqual([store.puts, store.transactions], [2, 2]);
      store.put("{}", 0xcn);
      view.config = APPLIED;
      writer.changed();
      await clock.advance(0);
      assert.deepEqual([store.kv?.lease, writer.hasConflict], [0xcn, true]);
    }));

  test("delays a change without extending the delay for later ones, unless an urgent one follows", () =>
    withWriter(async ({ store, clock, writer, view }) => {
      const change = (revision: number, delayMs: number) => {
        view.config = { ...APPLIED, applied: { revision, entries: 1, origin: "store" } };
        writer.changed(delayMs);
      };
      change(80, 2_000);
      await clock.advance(1_000);
      change(8, 2_000);
      await clock.advance(999);
      assert.equal(store.status().config.applied, 7);
      await clock.advance(1);
      assert.equal(store.status().config.applied, 8);
      change(9, 2_000);
      await clock.advance(1);
      change(10, 0);
      await clock.advance(0);
      assert.equal(store.status().config.applied, 10);
    }));

  test("rewrites the stats soon after a config change has settled", () =>
    withWriter(async ({ store, clock, writer, view }) => {
      view.config = { ...APPLIED, applied: { revision: 8, entries: 1, origin: "store" } };
      writer.changed();
      await clock.advance(200);
      assert.deepEqual([store.status().config.applied, store.status().totals.bytesRead], [8, 0]);
      view.bytes = 5;
      await clock.advance(900);
      assert.equal(store.status().totals.bytesRead, 5);
      assert.equal(store.puts, 3);
    }));

  test("never sleeps for a negative time, however slow the store's write is", () =>
    withWriter(async ({ store, clock, writer, view }) => {
      const waits: number[] = [];
      const sleep = clock.sleep.bind(clock);
      clock.sleep = (ms, options) => {
        waits.push(ms);
        return sleep(ms, options);
      };
      const txn = store.txn.bind(store);
      store.txn = async (transaction) => {
        clock.jump(5_000);
        return txn(transaction);
      };
      view.config = { ...APPLIED, applied: { revision: 8, entries: 1, origin: "store" } };
      writer.changed();
      await clock.advance(10_000);
      assert.equal(store.status().config.applied, 8);
      assert.ok(waits.length > 0 && Math.min(...waits) >= 0, `waits of ${waits.join(", ")} ms`);
    }));

  test("writes the stats once after a series of changes has settled", () =>
    withWriter(async ({ store, clock, writer, view }) => {
      for (let revision = 8; revision < 18; revision += 1) {
        view.config = { ...APPLIED, applied: { revision, entries: 1, origin: "store" } };
        view.bytes += 1;
        writer.changed();
        await clock.advance(100);
      }
      assert.equal(store.puts, 11);
      view.bytes += 1;
      await clock.advance(5_000);
      assert.equal(store.puts, 12);
      assert.equal(store.status().totals.bytesRead, 11);
    }));

  test("writes changed stats within 15 s, and every ten minutes in the long run", () =>
    withWriter(async ({ store, clock, view }) => {
      await clock.advance(MINUTE_MS);
      view.bytes += 1;
      await clock.advance(15_000);
      assert.equal(store.status().totals.bytesRead, 1);
      const before = store.puts;
      for (let second = 0; second < 2_400; second += 2) {
        view.bytes += 1;
        await clock.advance(2_000);
      }
      const puts = store.puts - before;
      assert.ok(puts >= 4 && puts <= 4 + 6, `${puts} writes in forty minutes`);
    }));

  test("writes the start of a flood promptly, and no more than usual while it lasts", () =>
    withWriter(async ({ store, clock, view }) => {
      const read = async (seconds: number, bytesPerSecond: number) => {
        for (let second = 0; second < seconds; second += 5) {
          view.bytes += 5 * bytesPerSecond;
          await clock.advance(5_000);
        }
      };
      await read(3_900, 10_000);
      await read(20, 1_000_000);
      assert.ok(store.status().bytesReadPerSecond! >= 250_000);
      const before = store.puts;
      await read(1_200, 1_000_000);
      assert.ok(store.puts - before <= 3, `${store.puts - before} writes in twenty minutes`);
    }));

  test("writes a backlog promptly even after a busy hour, and once a minute in the long run", () =>
    withWriter(async ({ store, clock, view }) => {
      const advance = async (seconds: number, stat: "bytes" | "behind") => {
        for (let second = 0; second < seconds; second += 5) {
          view[stat] += 1_000_000;
          await clock.advance(5_000);
        }
      };
      await advance(3_600, "bytes");
      const before = store.puts;
      await advance(20, "behind");
      assert.ok(store.status().totals.bytesBehind > 0);
      await advance(1_180, "behind");
      const puts = store.puts - before;
      assert.ok(puts >= 20 && puts <= 20 + 6, `${puts} writes in twenty minutes`);
    }));

  test("writes stats on whole wall-clock seconds, so that a fleet's writes share an fsync", () =>
    withWriter(async ({ store, clock, view }) => {
      await clock.advance(MINUTE_MS);
      const wallMs = clock.wallMs.bind(clock);
      clock.wallMs = () => wallMs() + 300;
      view.bytes += 1;
      await clock.advance(6_000);
      assert.equal(store.status().asOf, "2030-01-01T00:01:06.000Z");
    }));

  test("writes a flag promptly, but rate-limits one that flaps", () =>
    withWriter(async ({ store, clock, view }) => {
      for (let second = 0; second < 60; second += 1) {
        view.flags = second % 2 === 0;
        await clock.advance(1_000);
      }
      assert.ok(store.puts <= 8, `${store.puts} writes in a minute`);
      view.flags = !store.status().flags.includes("checkpoints-not-written");
      await clock.advance(15_000);
      assert.equal(store.status().flags.includes("checkpoints-not-written"), view.flags);
    }));

  test("writes a new flag at the next poll, even right after a write of the stats", () =>
    withWriter(async ({ store, clock, view }) => {
      await clock.advance(60_000);
      view.bytes += 1;
      for (const puts = store.puts; store.puts === puts;) await clock.advance(100);
      view.flags = true;
      await clock.advance(5_000);
      assert.deepEqual(store.status().flags, ["checkpoints-not-written"]);
    }));

  test("writes the first flag after a config change within a second, and later ones at the usual rate", () =>
    withWriter(async ({ store, clock, writer, view }) => {
      view.config = { ...APPLIED, applied: { revision: 8, entries: 1, origin: "store" } };
      writer.changed();
      await clock.advance(2_500);
      for (const flags of [true, false]) {
        view.flags = flags;
        await clock.advance(1_000);
        assert.deepEqual(store.status().flags, ["checkpoints-not-written"]);
        await clock.advance(1_000);
      }
    }));

  test("writes again under a new lease", () =>
    withWriter(async ({ store, clock, writer, lease }) => {
      lease.id = 0xbn;
      store.remove();
      writer.changed();
      await clock.advance(0);
      assert.equal(store.kv?.lease, 0xbn);
    }));

  test("takes over a key under its own earlier lease", () =>
    withWriter(
      async ({ store, writer }) => {
        assert.equal(store.kv?.lease, 0xan);
        assert.equal(writer.hasConflict, false);
      },
      { kv: { lease: 0x9n }, previous: 0x9n },
    ));

  test("takes over a key that a restore brought back under one of its old leases, and revokes that lease", () =>
    withWriter(async ({ store, clock, writer, lease, messages }) => {
      for (const id of [0xbn, 0xcn]) {
        lease.id = id;
        store.put("{}", 0xan);
        writer.changed();
        await clock.advance(0);
        assert.equal(store.kv?.lease, id);
      }
      assert.deepEqual(store.revoked, [0xan, 0xan]);
      assert.deepEqual(messages(), []);
    }));

  test("leaves another agent's key alone, logs that once, and takes the key when it is gone", () =>
    withWriter(
      async ({ store, clock, writer, messages }) => {
        await clock.advance(MINUTE_MS);
        assert.equal(store.puts, 0);
        assert.equal(store.kv?.lease, 0x9n);
        assert.equal(writer.hasConflict, true);
        assert.deepEqual(messages(), [STILL_HELD, SAME_IDENTITY]);
        store.remove();
        await clock.advance(10_000);
        assert.equal(store.kv?.lease, 0xan);
        assert.equal(writer.hasConflict, false);
        assert.equal(messages().at(-1), "info agent ID conflict resolved");
      },
      { kv: { lease: 0x9n }, previous: 0x8n },
    ));

  test("reports no conflict while the holder's lease is expiring, even if a new leader has extended it", () =>
    withWriter(
      async ({ store, clock, writer, messages }) => {
        for (const raftTerm of [1, 2]) {
          const endMs = clock.monotonicMs() + 30_000;
          store.raftTerm = raftTerm;
          store.leftSeconds = () => Math.max(0, Math.floor((endMs - clock.monotonicMs()) / 1000));
          await clock.advance(40_000);
          assert.deepEqual([writer.isKeyTaken, writer.hasConflict, writer.holdsKey], [true, false, false]);
        }
        store.remove();
        await clock.advance(10_000);
        assert.deepEqual(messages(), [STILL_HELD, "info agent ID conflict resolved"]);
      },
      { kv: { lease: 0x9n } },
    ));

  test("reports a conflict as soon as the holder writes the key, without waiting for a lease renewal", () =>
    withWriter(
      async ({ store, clock, messages }) => {
        store.leftSeconds = () => 20;
        store.put("{}", 0x9n);
        assert.deepEqual(messages(), [STILL_HELD]);
        await clock.advance(5_000);
        assert.deepEqual(messages(), [STILL_HELD, SAME_IDENTITY]);
      },
      { kv: { lease: 0x9n } },
    ));

  test("writes a subkey under its own lease while another agent holds the key", () =>
    withWriter(
      async ({ store, clock }) => {
        const duplicate = `${KEY}/00000000000000a1`;
        assert.deepEqual([...store.below.keys()], [duplicate]);
        assert.equal(store.below.get(duplicate)?.lease, 0xan);
        await clock.advance(10_000);
        const status = JSON.parse(store.below.get(duplicate)?.value ?? "") as AgentStatus;
        assert.deepEqual(status.instance, { id: "00000000000000a1", host: "web-1", pid: 77 });
        assert.deepEqual(status.flags, ["identity-conflict"]);
        store.remove();
        await clock.advance(10_000);
        assert.deepEqual([...store.below.keys()], []);
      },
      { kv: { lease: 0x9n } },
    ));

  test("retries when the store does not respond, with one WARN", () =>
    withWriter(async ({ store, clock, writer, view, messages }) => {
      store.failure = new ClientError("Unreachable", "Cannot run a transaction", {
        detail: "",
        retryable: true,
      });
      view.config = { ...APPLIED, failed: { revision: 9, reason: "no" } };
      writer.changed();
      await clock.advance(MINUTE_MS);
      assert.deepEqual(messages(), ["warn status not written, trying again"]);
      store.failure = undefined;
      await clock.advance(10_000);
      assert.equal(store.status().config.failed?.revision, 9);
    }));

  test("rewrites after a write of unknown outcome, even if the config has since reverted", () =>
    withWriter(async ({ store, clock, writer, view }) => {
      await clock.advance(MINUTE_MS);
      store.failure = new ClientError("DeadlineExceeded", "no answer", { detail: "", retryable: false });
      view.config = { ...APPLIED, failed: { revision: 9, reason: "no" } };
      writer.changed();
      await clock.advance(0);
      // The store did apply the write.
      store.put(JSON.stringify({ config: view.config }), 0xan);
      store.failure = undefined;
      view.config = APPLIED;
      await clock.advance(10_000);
      assert.equal(store.status().config.failed, undefined);
    }));

  test("reports a lease that the store does not know", () =>
    withWriter(async ({ store, clock, writer, view, lease }) => {
      store.failure = new ClientError("LeaseNotFound", "Cannot run a transaction", {
        detail: "",
        retryable: false,
      });
      view.config = { ...APPLIED, failed: { revision: 9, reason: "no" } };
      writer.changed();
      await clock.advance(0);
      assert.deepEqual(lease.lost, [0xan]);
    }));
});

suite("PreviousLease", () => {
  const file = path.join(temporaryFolder("lease"), "status-lease.json");

  test("read() returns what write() stored, or undefined with a WARN for an unreadable file", async () => {
    const { log, lines } = recordedLog();
    const previous = new PreviousLease({ disk: nodeDisk, path: file, log });
    assert.equal(await previous.read(KEY), undefined);
    await previous.write(0x7fff_ffff_ffff_fff1n, KEY);
    assert.equal(await previous.read(KEY), 0x7fff_ffff_ffff_fff1n);
    assert.equal(lines.length, 0);
    await writeFile(file, "{");
    assert.equal(await previous.read(KEY), undefined);
    assert.equal(lines[0]?.msg, "previous lease not readable");
  });

  test("wasOurs() recognizes recent leases of earlier runs with the same key, including the released file format", async () => {
    const nextRun = async (key: string) => {
      const previous = new PreviousLease({ disk: nodeDisk, path: file, log: recordedLog().log });
      await previous.read(key);
      return previous;
    };
    const known = (previous: PreviousLease) => [1n, 2n, 3n].filter((lease) => previous.wasOurs(lease));
    const released = versionedFile({
      disk: nodeDisk,
      path: file,
      version: 1,
      parse: (value) => value as object,
    });
    await released.write({ lease: "1", key: KEY });
    await (await nextRun(KEY)).write(2n, KEY);
    assert.deepEqual(known(await nextRun("/logagent/clone/status")), []);

    const third = await nextRun(KEY);
    assert.deepEqual(known(third), [1n, 2n]);
    for (let more = 1; more < LEASES_KEPT_MAX; more += 1) await third.write(BigInt(100 + more), KEY);
    assert.deepEqual(known(await nextRun(KEY)), [2n]);
  });
});
