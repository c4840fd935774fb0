import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import { backoffMs } from "../../base/async/backoff.ts";
import { type Clock, systemClock } from "../../base/async/clock.ts";
import { systemRandom } from "../../base/random.ts";
import {
  ALL,
  commonFolder,
  epochsKey,
  groupListKey,
  type HostKeys,
  hostKeys,
  seenKey,
  watermarkKey,
} from "../../conf/fleet/keys.ts";
import { OVERLOAD_RETRY } from "../../logagent/control/queries/responder.ts";
import { untilAlignedMs } from "../../store/client/align.ts";
import { txnResult } from "../../store/client/decode-results.ts";
import { txnRequest } from "../../store/client/encode-operations.ts";
import { keyRange } from "../../store/client/key-range.ts";
import type { Transaction, TxnResult } from "../../store/client/types.ts";
import type { KeyValue } from "../../store/proto/gen/kv.ts";
import {
  Compare_CompareTarget,
  LeaseGrantRequest,
  LeaseGrantResponse,
  LeaseKeepAliveRequest,
  LeaseKeepAliveResponse,
  TxnRequest,
  TxnResponse,
  WatchRequest,
  WatchResponse,
} from "../../store/proto/gen/rpc.ts";
import { LeanClient, type Target } from "./lean-client.ts";
import { rangeOf } from "./lean-load.ts";

const PREFIX = "/logagent";
/** Every agent watches this key. */
export const SHARED_KEY = groupListKey(PREFIX, ALL);
const LEASE_SECONDS = 30;
/** The intervals of status-writer.ts, session.ts and store-client.ts in logagent/control. */
const INTERVALS = {
  statusMs: 600_000,
  readAgainMs: 300_000,
  directReadAgainMs: 3_600_000,
  pingMs: 600_000,
} as const;
const RETRY_MS = 250;
const TRIES_MAX = 10;
const UPTIME_MS_MAX = 3_600_000;
const STATUS = Buffer.alloc(1_200, "s");

type Range = ReturnType<typeof keyRange>;

/**
 * Sends the store the same traffic as logagent/control/session.ts, without the rest of an agent. On one
 * connection it watches and reads its own keys and those of the group `all`, does the same for rivals, keeps a lease
 * alive, and writes a status under it. It does not reread after an event: `fleet-apply` measures that with the agent's
 * own code.
 */
export class SimulatedAgent implements Disposable {
  readonly keys: HostKeys;
  readonly configKey: string;
  /** Called for each change of a watched key. */
  onEvent: (watchResponse: Buffer) => void = () => undefined;
  hasLostLease = false;
  readonly #statusKey: string;
  readonly #ranges: readonly Range[];
  #client: LeanClient | undefined;
  #lease = 0n;
  #ttlSeconds = LEASE_SECONDS;
  #renewals = 0;
  #onRenewed: () => void = () => undefined;
  #onKey: ((kv: KeyValue | undefined) => void) | undefined;
  #status: Buffer = STATUS;
  readonly #timers = new Set<NodeJS.Timeout>();
  readonly #watches: number[] = [];

  constructor(number: number) {
    const ip = `10.0.${number >> 8}.${number & 0xff}`;
    this.keys = hostKeys(PREFIX, ip);
    const { list, groups, queries } = this.keys;
    this.configKey = list;
    this.#statusKey = `${PREFIX}/${ip}/status`;
    // The ranges of host-follower.ts, for a host that is in no other group.
    this.#ranges = [list, groups, queries, commonFolder(PREFIX)].map((key) =>
      keyRange(key, { prefix: true }),
    );
  }

  /** Resolves once the watches, the lease and the status are in place. An agent that rejoins keeps its lease. */
  async join(target: Target): Promise<void> {
    this.#client = await LeanClient.connect(target);
    this.#renewals = this.#openRenewals();
    await Promise.all([this.#followConfig(), this.#followRivals(), this.#publishStatus()]);
    this.#repeat(
      () => this.#renew(),
      () => (this.#ttlSeconds * 1000 * 2) / 3 - 500,
    );
  }

  /** Starts the periodic traffic of a healthy agent whose counters keep changing. A renewal stands in for the ping. */
  async startBusyTraffic(status: Buffer, { isDirect }: { readonly isDirect: boolean }): Promise<void> {
    this.#status = status;
    await this.#putStatus(this.#lease);
    // Timer alignment rounds this up to whole minutes.
    this.#repeat(
      () => this.#putStatus(this.#lease),
      () => INTERVALS.statusMs - 500,
    );
    this.#repeat(
      () => this.#readAgain(),
      () => (isDirect ? INTERVALS.directReadAgainMs : INTERVALS.readAgainMs) * (1 - Math.random() / 2),
    );
    this.#repeat(
      () => this.#renew(),
      () => INTERVALS.pingMs,
      { isAligned: false },
    );
  }

  /** From now on, overwrites each query with the result of `respond`, as logagent/control/queries/responder.ts does. */
  respondToQueries(respond: (query: Buffer) => Promise<string>): void {
    const handle = async ({ key, value: query, createRevision }: KeyValue) => {
      const value = Buffer.from(await respond(query));
      const targetUnion = { $case: "createRevision", value: createRevision } as const;
      const txn = TxnRequest.fromPartial({
        compare: [{ key, target: Compare_CompareTarget.CREATE, targetUnion }],
        success: [{ request: { $case: "requestPut", value: { key, value, ignoreLease: true } } }],
      });
      const write = () => this.#store.call("KV/Txn", TxnRequest.encode(txn).finish());
      for (let attempt = 0; attempt < OVERLOAD_RETRY.attemptsMax; attempt++) {
        if (await write().then(Boolean, () => false)) return;
        await sleep(backoffMs(attempt, OVERLOAD_RETRY, systemRandom));
      }
    };
    const stateKeys = [watermarkKey(this.keys), epochsKey(this.keys)];
    const isQuery = (key: string) => key.startsWith(this.keys.queries) && !stateKeys.includes(key);
    this.#onKey = (kv) => kv?.version === 1 && isQuery(kv.key.toString()) && void handle(kv);
    this.onEvent = (message) => {
      for (const { kv } of WatchResponse.decode(message).events) this.#onKey?.(kv);
    };
  }

  async txn(transaction: Transaction): Promise<TxnResult> {
    const request = TxnRequest.encode(txnRequest(transaction)).finish();
    return txnResult(TxnResponse.decode(await this.#store.call("KV/Txn", request)));
  }

  /** Retries, because with thousands of agents the kernel may reset a connection and the store may reject a write. */
  async rejoin(target: Target): Promise<void> {
    for (let tries = 1; ; tries += 1) {
      try {
        return await this.join(target);
      } catch (error) {
        this[Symbol.dispose]();
        if (tries === TRIES_MAX) throw error;
        await sleep(RETRY_MS);
      }
    }
  }

  /** Disconnects. The agent can join again. */
  [Symbol.dispose](): void {
    for (const timer of this.#timers) clearTimeout(timer);
    this.#timers.clear();
    this.#watches.length = 0;
    this.#client?.[Symbol.dispose]();
  }

  get #store(): LeanClient {
    return this.#client ?? assert.fail("the agent has not joined");
  }

  /** Runs `act` periodically with a random phase, ignoring failures. */
  #repeat(act: () => Promise<unknown>, intervalMs: () => number, { isAligned = true } = {}): void {
    const after = (ms: number) => {
      const onTime = () => {
        this.#timers.delete(timer);
        after(intervalMs());
        act().catch(() => undefined);
      };
      const timer = setTimeout(onTime, isAligned ? untilAlignedMs(systemClock, ms) : ms).unref();
      this.#timers.add(timer);
    };
    after(intervalMs() * Math.random());
  }

  async #readAgain(): Promise<void> {
    for (const stream of this.#watches.splice(0)) this.#store.cancel(stream);
    await Promise.all([this.#followConfig(), this.#followRivals()]);
    await this.#store.call("KV/Range", rangeOf(keyRange(seenKey(SHARED_KEY), {})));
  }

  async #followConfig(): Promise<void> {
    await this.#watch(this.#ranges);
    const success = this.#ranges.map((value) => ({ request: { $case: "requestRange" as const, value } }));
    const read = await this.#store.call(
      "KV/Txn",
      TxnRequest.encode(TxnRequest.fromPartial({ success })).finish(),
    );
    // A query may have been put while no watch was open.
    for (const { response } of this.#onKey === undefined ? [] : TxnResponse.decode(read).responses)
      for (const kv of response?.$case === "responseRange" ? response.value.kvs : []) this.#onKey?.(kv);
  }

  async #followRivals(): Promise<void> {
    const range = keyRange(`${this.#statusKey}/`, { prefix: true });
    await this.#watch([range]);
    await this.#store.call("KV/Range", rangeOf(range));
  }

  /** Watches all ranges on one stream, and resolves once every watch is created. */
  #watch(ranges: readonly Range[]): Promise<unknown> {
    const { promise, resolve, reject } = Promise.withResolvers<unknown>();
    let uncreated = ranges.length;
    const stream = this.#store.open("Watch/Watch", {
      onMessage: (message) =>
        uncreated === 0 ? this.onEvent(message) : --uncreated === 0 && resolve(message),
      onEnd: () => uncreated > 0 && reject(new Error("the store has ended a watch")),
    });
    this.#watches.push(stream);
    for (const range of ranges) {
      const request = WatchRequest.fromPartial({
        requestUnion: { $case: "createRequest", value: { ...range, fragment: true } },
      });
      this.#store.send(stream, WatchRequest.encode(request).finish());
    }
    return promise;
  }

  async #publishStatus(): Promise<void> {
    const before = this.#lease;
    if (before === 0n) {
      const grant = LeaseGrantRequest.encode({ ID: 0n, TTL: LEASE_SECONDS }).finish();
      const granted = LeaseGrantResponse.decode(await this.#store.call("Lease/LeaseGrant", grant));
      this.#lease = granted.ID;
      this.#ttlSeconds = granted.TTL;
    } else await this.#renew();
    await this.#putStatus(before);
  }

  /** `before` is the lease that the key must currently have. */
  async #putStatus(before: bigint): Promise<void> {
    const key = Buffer.from(this.#statusKey);
    const txn = TxnRequest.fromPartial({
      compare: [{ key, target: Compare_CompareTarget.LEASE, targetUnion: { $case: "lease", value: before } }],
      success: [
        { request: { $case: "requestPut", value: { key, value: this.#status, lease: this.#lease } } },
      ],
    });
    const { succeeded } = TxnResponse.decode(
      await this.#store.call("KV/Txn", TxnRequest.encode(txn).finish()),
    );
    this.hasLostLease ||= !succeeded;
  }

  /** Opens the keep-alive stream, which lasts as long as the connection. */
  #openRenewals(): number {
    return this.#store.open("Lease/LeaseKeepAlive", {
      onMessage: (message) => {
        this.hasLostLease ||= LeaseKeepAliveResponse.decode(message).TTL <= 0;
        this.#onRenewed();
      },
      onEnd: () => this.#onRenewed(),
    });
  }

  #renew(): Promise<void> {
    return new Promise((resolve) => {
      this.#onRenewed = resolve;
      this.#store.send(this.#renewals, LeaseKeepAliveRequest.encode({ ID: this.#lease }).finish());
    });
  }
}

/** Real agents have different uptimes. With a shared clock they would wake together, which favors the store. */
export function clockWithRandomUptime(): Clock {
  const uptimeMs = systemRandom.next() * UPTIME_MS_MAX;
  return { ...systemClock, monotonicMs: () => systemClock.monotonicMs() + uptimeMs };
}
