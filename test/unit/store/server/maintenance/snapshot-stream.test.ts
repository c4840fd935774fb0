import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { LmdbBackend } from "../../../../../store/backend/lmdb-backend.ts";
import { GRPC_CODE } from "../../../../../store/proto/errors.ts";
import { SNAPSHOT_LIMITS, streamSnapshot } from "../../../../../store/server/maintenance/snapshot-stream.ts";
import { ManualClock } from "../../../../support/fakes/manual-clock.ts";
import { eventually, temporaryFolder } from "../../../../support/process.ts";

const { copies, waiting, stalledMs } = SNAPSHOT_LIMITS;

test("streamSnapshot() limits copies and waiting calls, and a stalled client loses its slot", async () => {
  const backend = await LmdbBackend.open(join(temporaryFolder("backend"), "db"));
  const clock = new ManualClock();
  const source = {
    backend,
    state: { flush: () => backend.commit() },
    folder: temporaryFolder("copies"),
    clock,
  };
  const call = (respond: () => Promise<void>, signal = new AbortController().signal) =>
    streamSnapshot(source, respond, { signal, metadata: new Map(), peer: "test" });
  let stuck = 0;
  const neverReads = () => {
    stuck += 1;
    return new Promise<void>(() => undefined);
  };
  const exhausted = (message: RegExp) => ({ grpcCode: GRPC_CODE.resourceExhausted, message });

  const stalled = Array.from({ length: copies }, () =>
    assert.rejects(call(neverReads), exhausted(/did not read from the snapshot stream/)),
  );
  const leaving = Array.from({ length: waiting - 1 }, () => new AbortController());
  const left = leaving.map(({ signal }) => assert.rejects(call(neverReads, signal), { name: "AbortError" }));
  let pieces = 0;
  const patient = call(async () => {
    pieces += 1;
  });
  await assert.rejects(
    call(neverReads),
    exhausted(/too many concurrent snapshots: 2 in progress and 16 queued/),
  );
  await eventually(() => assert.equal(stuck, copies), { timeoutMs: 60_000 });
  assert.deepEqual([readdirSync(source.folder).length, pieces], [copies, 0]);

  for (const client of leaving) client.abort();
  await Promise.all(left);
  clock.advance(stalledMs);
  await Promise.all([...stalled, patient]);
  assert.ok(pieces > 1);
  assert.deepEqual(readdirSync(source.folder), []);
  await backend.close();
});
