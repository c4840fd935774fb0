import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { CodedError } from "../../../../../base/errors.ts";
import type { Entry } from "../../../../../conf/collect/entry.ts";
import { parseLists } from "../../../../../conf/collect/parse-config.ts";
import { storedDigests } from "../../../../../conf/fleet/entry-digests.ts";
import { digestOfLists } from "../../../../../conf/fleet/host-lists.ts";
import { hostKeys } from "../../../../../conf/fleet/keys.ts";
import { mergeLists } from "../../../../../conf/fleet/merge-lists.ts";
import { LAST_GOOD_RETRY_MS, type LastGood } from "../../../../../logagent/control/config/last-good.ts";
import { RemoteConfig } from "../../../../../logagent/control/config/remote-config.ts";
import { STORE_OUTAGE_AFTER_MS } from "../../../../../logagent/control/config/store-availability.ts";
import type {
  CallOptions,
  GetResult,
  KeyValue,
  RangeOptions,
  Transaction,
  TxnResult,
  WatchItem,
  WatchOptions,
} from "../../../../../store/client/types.ts";
import { recordedLog } from "../../../../support/fakes/recorded-log.ts";
import { SettlingClock } from "../../../../support/fakes/settling-clock.ts";
import { seededRandom } from "../../../../support/simulation/seeded-random.ts";

const KEY = "/logagent/a/collect_config";
const GOOD = '[{"path":"/a","topic":"t"}]';
const OTHER = '[{"path":"/b","topic":"t"}]';
const EMPTY: readonly string[] = [];

const header = (revision: number) => ({ clusterId: 1n, memberId: 1n, revision, raftTerm: 1 });

function keyValue(value: string, modRevision: number): KeyValue {
  return {
    key: Buffer.from(KEY),
    value: Buffer.from(value),
    createRevision: 1,
    modRevision,
    version: 1,
    lease: 0n,
  };
}

const found = (value: string, revision: number): GetResult => ({
  header: header(revision),
  kv: keyValue(value, revision),
});
const absent = (revision: number): GetResult => ({ header: header(revision), kv: undefined });

function put(value: string, revision: number): WatchItem {
  return {
    kind: "events",
    revision,
    header: header(revision),
    events: [{ type: "put", kv: keyValue(value, revision), prevKv: undefined }],
  };
}

function deleted(revision: number): WatchItem {
  return {
    kind: "events",
    revision,
    header: header(revision),
    events: [{ type: "delete", kv: keyValue("", revision), prevKv: undefined }],
  };
}

const digestOfOwn = (value: string) => digestOfLists([{ group: undefined, value: Buffer.from(value) }]);

function applies(value: string, revision: number, origin: string) {
  const paths = [JSON.parse(value)[0].path];
  const entryDigests = storedDigests(mergeLists([{ group: undefined, entries: JSON.parse(value) }]));
  return { revision, entries: 1, origin, paths, entryDigests, digest: digestOfOwn(value), groups: ["all"] };
}

/** A store that returns scripted responses, then hangs. */
class ScriptedStore {
  readonly gets: (GetResult | Error)[] = [];
  readonly watchedFrom: (number | undefined)[] = [];
  #items: WatchItem[] = [];
  #more = Promise.withResolvers<void>();

  /** The key's values at earlier revisions, and other keys by name. */
  readonly past = new Map<number | string, GetResult>();

  /** The state after the newest event, until it is read. */
  #changed: GetResult | undefined;

  async txn({ success = [] }: Transaction, { signal }: CallOptions): Promise<TxnResult> {
    const [operation] = success;
    if (operation?.kind === "put") {
      this.past.set(String(operation.key), found("", 1));
      return { header: header(1), succeeded: true, responses: [] };
    }
    const next = this.#changed ?? this.gets.shift() ?? (await hang(signal));
    this.#changed = undefined;
    if (next instanceof Error) throw next;
    const kvs = [next.kv ?? []].flat();
    const response = { kind: "range" as const, header: next.header, kvs, more: false, count: kvs.length };
    return { header: next.header, succeeded: true, responses: [response] };
  }

  async get(key: string, { revision }: CallOptions & RangeOptions): Promise<GetResult> {
    return this.past.get(key === KEY ? (revision ?? key) : key) ?? absent(1);
  }

  push(item: WatchItem): void {
    const [event] = item.kind === "events" ? item.events : [];
    if (event !== undefined)
      this.#changed = { header: item.header, kv: event.type === "put" ? event.kv : undefined };
    this.#items.push(item);
    this.#more.resolve();
  }

  async *watch({ startRevision, signal }: WatchOptions): AsyncIterable<WatchItem> {
    this.watchedFrom.push(startRevision);
    yield { kind: "created", revision: 1, header: header(1) };
    for (;;) {
      const item = this.#items.shift();
      if (item === undefined) {
        this.#more = Promise.withResolvers();
        await Promise.race([this.#more.promise, hang(signal)]);
      } else yield item;
      if (item?.kind === "compacted") return;
    }
  }
}

function hang(signal: AbortSignal): Promise<never> {
  return new Promise((_, reject) => {
    if (signal.aborted) reject(signal.reason);
    signal.addEventListener("abort", () => reject(signal.reason), { once: true });
  });
}

class FakeFile {
  content: LastGood | undefined | Error;
  isDiskFull = false;
  writes = 0;
  constructor(content?: LastGood | Error) {
    this.content = content;
  }
  async read(): Promise<LastGood | undefined> {
    if (this.content instanceof Error) throw this.content;
    return this.content;
  }
  async write(content: LastGood): Promise<void> {
    this.writes += 1;
    if (this.isDiskFull) throw new CodedError("ENOSPC", "ENOSPC: no space left on device, write");
    this.content = content;
  }
}

async function withConfig(
  options: { readonly gets: (GetResult | Error)[]; readonly lastGood?: LastGood | Error },
  act: (parts: {
    readonly store: ScriptedStore;
    readonly clock: SettlingClock;
    readonly remote: RemoteConfig;
    readonly file: FakeFile;
    readonly applied: (readonly string[])[];
    readonly messages: () => string[];
  }) => Promise<void>,
): Promise<void> {
  const store = new ScriptedStore();
  store.gets.push(...options.gets);
  const clock = new SettlingClock();
  const file = new FakeFile(options.lastGood);
  const applied: (readonly string[])[] = [];
  const { log, lines } = recordedLog();
  const remote = new RemoteConfig({
    source: store,
    host: { ip: "a", keys: hostKeys("/logagent", "a"), groups: [], hasFleet: false },
    parse: ({ lists }) => parseLists(lists),
    lastGood: file,
    apply: (entries: readonly Entry[]) => void applied.push(entries.map((entry) => entry.path)),
    onChange: () => undefined,
    clock,
    random: seededRandom(1),
    log,
  });
  const stop = new AbortController();
  const running = remote.run(stop.signal);
  try {
    await clock.advance(0);
    await act({
      store,
      clock,
      remote,
      file,
      applied,
      messages: () => lines.map((line) => `${line.level} ${line.msg}`),
    });
  } finally {
    stop.abort(new Error("the test is over"));
    await running;
  }
}

suite("RemoteConfig", () => {
  test("watches from the current revision, then reads and applies the config", () =>
    withConfig({ gets: [found(GOOD, 5)] }, async ({ remote, store, applied, file }) => {
      assert.deepEqual(applied, [["/a"]]);
      assert.deepEqual(store.watchedFrom, [undefined]);
      assert.deepEqual(remote.state, {
        applied: applies(GOOD, 5, "store"),
        failed: undefined,
        storeIsOlder: false,
        saveFailure: undefined,
      });
      assert.deepEqual(file.content, { key: KEY, revision: 5, value: GOOD });
    }));

  test("applies each put; a deleted key is an empty list", () =>
    withConfig({ gets: [absent(3)] }, async ({ store, clock, applied, remote }) => {
      store.push(put(GOOD, 4));
      await clock.advance(0);
      store.push(deleted(5));
      await clock.advance(0);
      assert.deepEqual(applied, [EMPTY, ["/a"], EMPTY]);
      assert.equal(remote.state.applied?.revision, 5);
    }));

  test("keeps the running config when a value is invalid, and reports the revision and the reason", () =>
    withConfig({ gets: [found(GOOD, 5)] }, async ({ store, clock, applied, remote, file }) => {
      store.push(put("nonsense", 6));
      await clock.advance(0);
      assert.deepEqual(applied, [["/a"]]);
      assert.equal(remote.state.applied?.revision, 5);
      const { mistakesDigest, ...failed } = remote.state.failed ?? assert.fail();
      assert.match(mistakesDigest ?? "", /^[0-9a-f]{16}$/);
      assert.deepEqual(failed, {
        revision: 6,
        reason:
          "Cannot use collect config: invalid JSON at line 1, column 1: found nonsense, expected a value",
        digest: digestOfOwn("nonsense"),
      });
      assert.equal((file.content as LastGood).revision, 5);
      store.push(put(OTHER, 7));
      await clock.advance(0);
      assert.deepEqual(applied, [["/a"], ["/b"]]);
      assert.equal(remote.state.failed, undefined);
    }));

  test("rejects a value once, however often it is read", () =>
    withConfig({ gets: [found("{", 6), found("{", 6)] }, async ({ store, clock, messages }) => {
      store.push({ kind: "compacted", compactRevision: 9, header: header(9) });
      await clock.advance(1_000);
      assert.equal(messages().filter((line) => line.startsWith("error config rejected")).length, 1);
    }));

  test("reads again after a compaction, and applies only what changed", () =>
    withConfig(
      { gets: [found(GOOD, 5), found(GOOD, 5), found(OTHER, 30)] },
      async ({ store, clock, applied }) => {
        for (let time = 0; time < 2; time += 1) {
          store.push({ kind: "compacted", compactRevision: 20, header: header(25) });
          await clock.advance(1_000);
        }
        assert.deepEqual(applied, [["/a"], ["/b"]]);
        assert.deepEqual(store.watchedFrom, [undefined, undefined, undefined]);
      },
    ));

  test("uses the last good config if the store is unavailable at startup, and switches when it returns", () =>
    withConfig(
      {
        gets: [new Error("store is away"), found(OTHER, 9)],
        lastGood: { key: KEY, revision: 7, value: GOOD },
      },
      async ({ store, clock, applied, remote, messages }) => {
        store.gets.unshift(...Array<Error>(60).fill(new Error("store is away")));
        await clock.advance(1_900);
        assert.deepEqual(applied, []);
        await clock.advance(200);
        assert.deepEqual(applied, [["/a"]]);
        assert.deepEqual(remote.state.applied, applies(GOOD, 7, "disk"));
        assert.ok(messages().includes("warn using the last good config"));
        await clock.advance(3_600_000);
        assert.deepEqual(applied, [["/a"], ["/b"]]);
        assert.deepEqual(remote.state.applied, applies(OTHER, 9, "store"));
        assert.deepEqual(
          messages().filter((line) => /reach the store|store is reachable/.test(line)),
          ["warn cannot reach the store, retrying", "info store is reachable again"],
        );
      },
    ));

  test("uses the last good config if the store's value is rejected at startup", () =>
    withConfig(
      { gets: [found("[1]", 9)], lastGood: { key: KEY, revision: 7, value: GOOD } },
      async ({ applied, remote }) => {
        assert.deepEqual(applied, [["/a"]]);
        assert.deepEqual(remote.state.applied, applies(GOOD, 7, "disk"));
        assert.equal(remote.state.failed?.revision, 9);
      },
    ));

  test("does not use the last good config of another key", () =>
    withConfig(
      { gets: [], lastGood: { key: "/logagent/b/collect_config", revision: 7, value: GOOD } },
      async ({ clock, applied, messages }) => {
        await clock.advance(5_000);
        assert.deepEqual(applied, []);
        assert.ok(messages().includes("warn ignoring the last good config, which belongs to another key"));
      },
    ));

  test("starts without an unreadable last good config, and logs an error", () =>
    withConfig(
      {
        gets: [],
        lastGood: new CodedError("EDAMAGED", "Cannot use last-good.json: format version 0, expected 1"),
      },
      async ({ clock, applied, messages }) => {
        await clock.advance(5_000);
        assert.deepEqual(applied, []);
        assert.ok(messages().includes("error last good config not readable"));
      },
    ));

  for (const [state, reads] of [
    ["offline", 0],
    ["empty", 50],
  ] as const)
    test(`retries the last good config after a disk error while the store is ${state}`, () =>
      withConfig(
        { gets: Array(reads).fill(absent(1)), lastGood: new CodedError("EIO", "i/o error") },
        async ({ clock, applied, file }) => {
          await clock.advance(5_000);
          assert.deepEqual(applied, []);
          file.read = async () => ({ key: KEY, revision: 70, value: GOOD });
          await clock.advance(10_000);
          assert.deepEqual(applied, [["/a"]]);
        },
      ));

  test("keeps the last good config when the store lost its history, until something is put", () =>
    withConfig(
      { gets: [absent(1)], lastGood: { key: KEY, revision: 70, value: GOOD } },
      async ({ store, clock, applied, remote }) => {
        assert.deepEqual(applied, [["/a"]]);
        assert.equal(remote.state.storeIsOlder, true);
        store.push(put(OTHER, 2));
        await clock.advance(0);
        assert.deepEqual(applied, [["/a"], ["/b"]]);
        assert.deepEqual(remote.state, {
          applied: applies(OTHER, 2, "store"),
          failed: undefined,
          storeIsOlder: false,
          saveFailure: undefined,
        });
      },
    ));

  test("reports a save failure while the disk is full, then saves the newest config", () =>
    withConfig({ gets: [found(GOOD, 5)] }, async ({ store, clock, applied, remote, file, messages }) => {
      file.isDiskFull = true;
      const written = file.writes;
      for (const revision of [6, 7, 8]) {
        store.push(put(revision === 8 ? OTHER : GOOD, revision));
        await clock.advance(0);
      }
      assert.deepEqual(applied.at(-1), ["/b"]);
      assert.equal(file.writes, written + 1);
      assert.equal(remote.state.saveFailure, "ENOSPC: no space left on device, write");
      await clock.advance(3 * LAST_GOOD_RETRY_MS);
      assert.equal(file.writes, written + 4);
      file.isDiskFull = false;
      await clock.advance(LAST_GOOD_RETRY_MS);
      assert.deepEqual(file.content, { key: KEY, revision: 8, value: OTHER });
      assert.equal(remote.state.saveFailure, undefined);
      await clock.advance(10 * LAST_GOOD_RETRY_MS);
      assert.equal(file.writes, written + 5);
      const logged = messages().filter((line) => line.includes("last good config"));
      assert.deepEqual(logged, [
        "error cannot save the last good config; a restart while the store is unreachable would use an older config",
        "info last good config saved after an earlier failure",
      ]);
    }));

  test("reports an outage if the connection stays down, even though the watch reports no error", () =>
    withConfig({ gets: [found(GOOD, 5)] }, async ({ clock, remote, applied, messages }) => {
      const endpoint = "http://10.0.0.1:2379";
      const sinceMs = clock.wallMs();
      remote.connectionChanged({ kind: "disconnected", endpoint, reason: "refused", retryInMs: 0 });
      await clock.advance(STORE_OUTAGE_AFTER_MS);
      assert.deepEqual(remote.state.storeAway, { sinceMs, reason: `${endpoint}: refused` });
      remote.connectionChanged({ kind: "connected", endpoint });
      assert.equal(remote.state.storeAway, undefined);
      assert.deepEqual(applied, [["/a"]]);
      assert.deepEqual(messages().slice(-3), [
        "warn cannot reach the store, retrying",
        "info connected to the store",
        "info store is reachable again",
      ]);
    }));

  test("reports an outage if the store is reachable but the config cannot be read", () =>
    withConfig({ gets: Array(9).fill(new Error("permission denied")) }, async ({ store, clock, remote }) => {
      await clock.advance(STORE_OUTAGE_AFTER_MS);
      assert.equal(remote.state.storeAway?.reason, "permission denied");
      remote.connectionChanged({ kind: "connected", endpoint: "http://10.0.0.1:2379" });
      assert.equal(remote.state.storeAway?.reason, "permission denied");
      store.gets.splice(0, 9, found(GOOD, 5));
      await clock.advance(20_000);
      assert.equal(remote.state.storeAway, undefined);
    }));

  for (const staysFull of [false, true]) {
    test(`retries saving the config at shutdown${staysFull ? ", and stops even if that fails" : ""}`, async () => {
      const files: FakeFile[] = [];
      await withConfig({ gets: [found(GOOD, 5)] }, async ({ store, clock, file }) => {
        file.isDiskFull = true;
        store.push(put(OTHER, 6));
        await clock.advance(0);
        file.isDiskFull = staysFull;
        files.push(file);
      });
      assert.deepEqual(
        files.map(({ content, writes }) => [(content as LastGood).revision, writes]),
        [[staysFull ? 5 : 6, 3]],
      );
    });
  }

  test("ignores an event that is older than what it has read", () =>
    withConfig({ gets: [found(GOOD, 5)] }, async ({ store, clock, applied }) => {
      store.push(put(OTHER, 4));
      await clock.advance(0);
      assert.deepEqual(applied, [["/a"]]);
    }));

  for (const [what, then, runs] of [
    ["had its last good config", found(GOOD, 70), EMPTY],
    ["had another value at that revision", found(OTHER, 70), ["/a"]],
    ["never had the key", absent(70), ["/a"]],
  ] as const) {
    test(`runs ${JSON.stringify(runs)} for an absent key in a newer store that ${what}`, () =>
      withConfig(
        { gets: [new Error("away"), absent(99)], lastGood: { key: KEY, revision: 70, value: GOOD } },
        async ({ store, clock, applied }) => {
          store.past.set(70, then);
          await clock.advance(1_000);
          assert.deepEqual(applied, [runs]);
        },
      ));
  }
});
