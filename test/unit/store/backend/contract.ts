import assert from "node:assert/strict";
import { describe, it } from "node:test";
import * as fc from "fast-check";
import { errorCode } from "../../../../base/errors.ts";
import type { Backend, Bucket } from "../../../../store/backend/backend.ts";

/** Storage that outlives a backend, so that the contract tests can reopen it. */
export interface BackendStorage {
  open(): Promise<Backend>;
  /** The path to pass to copy(). */
  copyPath(name: string): string;
  /** The names of the existing copies. */
  copyNames(): Promise<readonly string[]>;
  remove(): Promise<void>;
}

/** Registers the tests that every backend must pass. */
export function backendContract(name: string, makeStorage: () => Promise<BackendStorage>): void {
  async function withStorage(body: (storage: BackendStorage) => Promise<void>): Promise<void> {
    const storage = await makeStorage();
    try {
      await body(storage);
    } finally {
      await storage.remove();
    }
  }

  const withBackend = (body: (backend: Backend, storage: BackendStorage) => Promise<void>) =>
    withStorage(async (storage) => {
      const backend = await storage.open();
      try {
        await body(backend, storage);
      } finally {
        await backend.close();
      }
    });

  describe(`${name}, the backend contract`, () => {
    it("get() sees a put at once, during its commit and after it", () =>
      withBackend(async (backend) => {
        backend.put("key", bytes("a"), bytes("1"));
        assert.equal(read(backend, "key", "a"), "1");
        const commit = backend.commit();
        assert.equal(read(backend, "key", "a"), "1");
        await commit;
        assert.equal(read(backend, "key", "a"), "1");
      }));

    it("get() returns undefined for a missing or deleted key, and distinguishes an empty value", () =>
      withBackend(async (backend) => {
        assert.equal(backend.get("key", bytes("a")), undefined);
        backend.put("alarm", bytes("a"), bytes(""));
        backend.put("key", bytes("a"), bytes("1"));
        await backend.commit();
        backend.delete("key", bytes("a"));
        assert.equal(backend.get("key", bytes("a")), undefined);
        assert.equal(read(backend, "alarm", "a"), "");
        await backend.commit();
        assert.equal(backend.get("key", bytes("a")), undefined);
        assert.equal(read(backend, "alarm", "a"), "");
      }));

    it("buckets do not share keys", () =>
      withBackend(async (backend) => {
        backend.put("key", bytes("a"), bytes("1"));
        backend.put("lease", bytes("a"), bytes("2"));
        await backend.commit();
        assert.equal(read(backend, "key", "a"), "1");
        assert.equal(read(backend, "lease", "a"), "2");
        assert.equal(backend.get("meta", bytes("a")), undefined);
      }));

    it("get() returns a buffer that later reads do not overwrite", () =>
      withBackend(async (backend) => {
        backend.put("key", bytes("a"), bytes("first"));
        backend.put("key", bytes("b"), bytes("other"));
        await backend.commit();
        const kept = backend.get("key", bytes("a"));
        for (let i = 0; i < 10; i++) backend.get("key", bytes("b"));
        assert.equal(text(kept), "first");
      }));

    it("range() compares bytes as unsigned, and excludes the end key", () =>
      withBackend(async (backend) => {
        const keys = [[0], [1, 255], [127], [128], [255], [255, 0]].map((key) => Buffer.from(key));
        for (const key of keys.toReversed()) backend.put("key", key, key);
        await backend.commit();
        const pairs = [...backend.range("key", Buffer.from([1]), Buffer.from([255]), 0)];
        assert.deepEqual(
          pairs.map(({ key }) => [...key]),
          [[1, 255], [127], [128]],
        );
        assert.deepEqual(
          [...backend.range("key", Buffer.from([128]), undefined, 2)].map(({ key }) => [...key]),
          [[128], [255]],
        );
      }));

    it("commit() persists earlier writes across a close", () =>
      withStorage(async (storage) => {
        const first = await storage.open();
        first.put("key", bytes("a"), bytes("1"));
        await first.commit();
        await first.close();
        const second = await storage.open();
        assert.equal(read(second, "key", "a"), "1");
        await second.close();
      }));

    it("commit() may be called while another is in progress", () =>
      withBackend(async (backend) => {
        const commits: Promise<void>[] = [];
        for (let i = 0; i < 5; i++) {
          backend.put("key", bytes("a"), bytes(`${i}`));
          backend.put("key", bytes(`k${i}`), bytes(""));
          commits.push(backend.commit());
        }
        assert.equal(read(backend, "key", "a"), "4");
        assert.equal([...backend.range("key", bytes(""), undefined, 0)].length, 6);
        await Promise.all(commits);
        assert.equal(read(backend, "key", "a"), "4");
        assert.equal([...backend.range("key", bytes(""), undefined, 0)].length, 6);
      }));

    it("close() waits for a commit in progress, discards uncommitted writes, and is idempotent", () =>
      withStorage(async (storage) => {
        const first = await storage.open();
        first.put("key", bytes("a"), bytes("1"));
        const committed = first.commit();
        first.put("key", bytes("a"), bytes("half of an entry"));
        first.put("key", bytes("b"), bytes("2"));
        await Promise.all([first.close(), first.close()]);
        await committed;
        const second = await storage.open();
        assert.equal(read(second, "key", "a"), "1");
        assert.equal(read(second, "key", "b"), undefined);
        await second.close();
      }));

    it("pendingBytes counts writes until their commit completes", () =>
      withBackend(async (backend) => {
        assert.equal(backend.pendingBytes, 0);
        backend.put("key", bytes("ab"), bytes("123"));
        backend.delete("key", bytes("c"));
        assert.equal(backend.pendingBytes, 6);
        const commit = backend.commit();
        assert.equal(backend.pendingBytes, 6);
        backend.put("key", bytes("d"), bytes("4"));
        await commit;
        assert.equal(backend.pendingBytes, 2);
        await backend.commit();
        assert.equal(backend.pendingBytes, 0);
      }));

    it("size() grows with commits, and inUseBytes shrinks with deletions", () =>
      withBackend(async (backend) => {
        const empty = backend.size();
        for (let i = 0; i < 100; i++) backend.put("key", bytes(`k${i}`), Buffer.alloc(2000));
        await backend.commit();
        const full = backend.size();
        assert.ok(full.inUseBytes - empty.inUseBytes >= 200_000, `in use grew to ${full.inUseBytes}`);
        assert.ok(full.totalBytes >= full.inUseBytes);
        for (let i = 0; i < 100; i++) backend.delete("key", bytes(`k${i}`));
        await backend.commit();
        const after = backend.size();
        assert.ok(after.inUseBytes < full.inUseBytes / 2, `in use shrank to ${after.inUseBytes}`);
      }));

    it("defragment() keeps committed and pending writes, and leaves no temporary file", () =>
      withBackend(async (backend, storage) => {
        backend.put("key", bytes("a"), bytes("1"));
        await backend.commit();
        backend.put("key", bytes("b"), bytes("2"));
        await backend.defragment();
        assert.deepEqual([read(backend, "key", "a"), read(backend, "key", "b")], ["1", "2"]);
        assert.equal(backend.pendingBytes, 2);
        assert.deepEqual(await storage.copyNames(), []);
      }));

    it("copy() writes the committed state to a new file, and refuses to overwrite one", () =>
      withBackend(async (backend, storage) => {
        backend.put("key", bytes("a"), bytes("1"));
        backend.put("meta", bytes("m"), bytes("2"));
        await backend.commit();
        backend.put("key", bytes("a"), bytes("not committed"));
        await backend.copy(storage.copyPath("copy"));
        backend.put("key", bytes("a"), bytes("9"));
        await backend.commit();
        const copy = await backend.openCopy(storage.copyPath("copy"));
        assert.equal(read(copy, "key", "a"), "1");
        assert.equal(read(copy, "meta", "m"), "2");
        await copy.close();
        await assert.rejects(
          backend.copy(storage.copyPath("copy")),
          (error) => errorCode(error) === "EEXIST",
        );
      }));

    it("openCopy() returns a backend whose commits change only the copy", () =>
      withBackend(async (backend, storage) => {
        backend.put("meta", bytes("a"), bytes("1"));
        await backend.commit();
        await backend.copy(storage.copyPath("copy"));
        const copy = await backend.openCopy(storage.copyPath("copy"));
        copy.delete("meta", bytes("a"));
        copy.put("meta", bytes("b"), bytes("2"));
        await copy.commit();
        await copy.close();
        assert.equal(read(backend, "meta", "a"), "1");
        const again = await backend.openCopy(storage.copyPath("copy"));
        assert.equal(again.get("meta", bytes("a")), undefined);
        assert.equal(read(again, "meta", "b"), "2");
        await again.close();
      }));

    it("openCopy() rejects a missing file", () =>
      withBackend(async (backend, storage) => {
        await assert.rejects(
          backend.openCopy(storage.copyPath("none")),
          (error) => errorCode(error) === "ENOENT",
        );
      }));

    it("install() durably replaces all content with a copy", () =>
      withStorage(async (storage) => {
        const backend = await storage.open();
        for (let i = 0; i < 300; i++) backend.put("key", bytes(`old${i}`), Buffer.alloc(100));
        await backend.commit();
        await backend.copy(storage.copyPath("copy"));
        backend.put("key", bytes("newer"), bytes("1"));
        backend.put("lease", bytes("l"), bytes("1"));
        await backend.commit();
        const commit = (() => {
          backend.put("key", bytes("under way"), bytes("1"));
          return backend.commit();
        })();
        backend.put("key", bytes("not handed to a commit"), bytes("1"));
        await backend.install(storage.copyPath("copy"));
        await commit;
        const names = (from: Backend) =>
          [...from.range("key", bytes(""), undefined, 0)].map(({ key }) => text(key));
        assert.equal(names(backend).length, 300);
        assert.equal(backend.pendingBytes, 0);
        assert.equal(backend.get("lease", bytes("l")), undefined);
        backend.put("key", bytes("zlast"), bytes("1"));
        await backend.commit();
        await assert.rejects(backend.openCopy(storage.copyPath("copy")), (e) => errorCode(e) === "ENOENT");
        await backend.close();
        const again = await storage.open();
        assert.equal(names(again).length, 301);
        assert.equal(names(again).at(-1), "zlast");
        await again.close();
      }));

    it("install() waits for a copy in progress, which keeps the old content", () =>
      withBackend(async (backend, storage) => {
        backend.put("key", bytes("a"), bytes("old"));
        await backend.commit();
        await backend.copy(storage.copyPath("first"));
        for (let i = 0; i < 2000; i++) backend.put("key", bytes(`k${i}`), Buffer.alloc(500));
        await backend.commit();
        const copying = backend.copy(storage.copyPath("second"));
        while ((await storage.copyNames()).length < 2) await new Promise((resolve) => setImmediate(resolve));
        await backend.install(storage.copyPath("first"));
        await copying;
        assert.equal(backend.get("key", bytes("k1999")), undefined);
        const copy = await backend.openCopy(storage.copyPath("second"));
        assert.equal(copy.get("key", bytes("k1999"))?.byteLength, 500);
        await copy.close();
      }));

    it("open() rejects a newer format version, and names both versions", () =>
      withStorage(async (storage) => {
        const backend = await storage.open();
        backend.put("meta", bytes("formatVersion"), Buffer.from([0, 0, 0, 7]));
        await backend.commit();
        await backend.close();
        await assert.rejects(storage.open(), (error: Error) => {
          assert.equal(errorCode(error), "EFORMAT");
          assert.match(error.message, /^Cannot open backend .+: format version 7, expected 3 or less/);
          return true;
        });
      }));

    it("behaves like a sorted map, however commits are interleaved [slow]", async () => {
      const key = fc.uint8Array({ minLength: 1, maxLength: 3 }).map((array) => Buffer.from(array));
      const step = fc.oneof(
        { weight: 5, arbitrary: fc.record({ kind: fc.constant("put" as const), key, value: key }) },
        { weight: 2, arbitrary: fc.record({ kind: fc.constant("delete" as const), key }) },
        { weight: 2, arbitrary: fc.record({ kind: fc.constant("commit" as const), wait: fc.boolean() }) },
        {
          weight: 3,
          arbitrary: fc.record({
            kind: fc.constant("range" as const),
            from: key,
            to: fc.option(key, { nil: undefined }),
            limit: fc.nat({ max: 4 }),
          }),
        },
      );
      await fc.assert(
        fc.property(fc.array(step, { maxLength: 60 }), (steps) =>
          withBackend(async (backend) => {
            const model = new Map<string, string>();
            for (const one of steps) {
              switch (one.kind) {
                case "put":
                  backend.put("key", one.key, one.value);
                  model.set(one.key.toString("latin1"), one.value.toString("latin1"));
                  break;
                case "delete":
                  backend.delete("key", one.key);
                  model.delete(one.key.toString("latin1"));
                  break;
                case "commit": {
                  const done = backend.commit();
                  if (one.wait) await done;
                  break;
                }
                case "range":
                  assert.deepEqual(
                    [...backend.range("key", one.from, one.to, one.limit)].map((pair) => [
                      Buffer.from(pair.key).toString("latin1"),
                      Buffer.from(pair.value).toString("latin1"),
                    ]),
                    modelRange(model, one),
                  );
                  break;
                default:
                  one satisfies never;
              }
            }
            for (const [k, v] of model) assert.equal(text(backend.get("key", Buffer.from(k, "latin1"))), v);
          }),
        ),
        { numRuns: 60 },
      );
    });
  });
}

function modelRange(
  model: ReadonlyMap<string, string>,
  range: { readonly from: Buffer; readonly to: Buffer | undefined; readonly limit: number },
): [string, string][] {
  const from = range.from.toString("latin1");
  const to = range.to?.toString("latin1");
  const pairs = [...model]
    .filter(([key]) => key >= from && (to === undefined || key < to))
    .sort(([a], [b]) => (a < b ? -1 : 1));
  return range.limit === 0 ? pairs : pairs.slice(0, range.limit);
}

export function bytes(content: string): Buffer {
  return Buffer.from(content, "latin1");
}

export function text(content: Uint8Array | undefined): string | undefined {
  return content === undefined ? undefined : Buffer.from(content).toString("latin1");
}

function read(backend: Backend, bucket: Bucket, key: string): string | undefined {
  return text(backend.get(bucket, bytes(key)));
}
