import assert from "node:assert/strict";
import { test } from "node:test";
import { EtcdLog } from "../../../store/backup/etcd-log.ts";
import { entry, read, request, snapshot, state, walFiles } from "../../unit/store/backup/etcd-wal-files.ts";
import { fuzz, mutated, overwritten, readOrRefused } from "./fuzz.ts";
import { below, pick } from "./seeds.ts";

const APPLIED = { index: 5, term: 2 };
const RECORDS = [
  snapshot(0, 0),
  ...[4, 5, 6, 7].map((index) => entry(index, 2)),
  state(2, 6),
  entry(7, 3, request(6)),
  entry(8, 3, request(1012)),
  state(3, 7),
];

test("EtcdWalReader returns an intact prefix of a damaged file's records, or throws EDAMAGED", (report) => {
  const { bytes, starts } = walFiles(RECORDS)[0] ?? assert.fail();
  const used = bytes.subarray(0, 2_048);
  return fuzz({ count: 1_000, expected: ["read", "refused"], report }, (random, seed) =>
    readOrRefused(/^EDAMAGED$/, async () => {
      const atHead = () => pick(random, starts) + below(random, 20);
      const { records } = await read(
        seed % 2 === 0 ? mutated(used, random) : overwritten(used, random, atHead),
      );
      const data = records.map(({ data }) => data).filter(({ length }) => length > 0);
      assert.deepEqual(data, RECORDS.map(({ data }) => data).slice(0, data.length));
    }),
  );
});

test("EtcdLog turns mutated records into a valid Raft log, or rejects them", (report) =>
  fuzz({ count: 2_000, expected: ["read", "refused"], report }, (random) =>
    readOrRefused(/^(EETCDLOG|PROTO_MALFORMED)$/, () => {
      const log = new EtcdLog(APPLIED);
      for (const { kind, data } of RECORDS)
        log.replay({ kind, data: random.next() < 0.15 ? mutated(Buffer.from(data), random) : data });
      const { hardState, entries } = log.position({ isAuthEnabled: false });
      let before = APPLIED;
      for (const { index, term } of entries) {
        assert.ok(
          index === before.index + 1 && term >= before.term,
          `entry ${index} of term ${term} follows`,
        );
        before = { index, term };
      }
      assert.ok(Number.isSafeInteger(hardState.term) && hardState.term >= before.term);
      assert.ok(hardState.commit <= before.index);
    }),
  ));
