import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { checkLmdbFile } from "../../../store/backend/lmdb-file.ts";
import { temporaryFolder } from "../../support/process.ts";
import { checkOutRelease } from "../../support/release.ts";
import { StoreFixture } from "../../system/crash/store-fixture.ts";

test("the release opens a sealed backend and writes to it, and logstore seals it again", async () => {
  const fixture = new StoreFixture(join(temporaryFolder("downgrade"), "data"));
  const sources = await checkOutRelease();
  for (const options of [{}, { sources }, {}]) {
    {
      await using _ = await fixture.start(options);
      await fixture.hasAllAcknowledged();
      await fixture.put([10, 9_000]);
    }
    const { sealedTxn, mismatch } = await checkLmdbFile(fixture.db);
    assert.deepEqual([sealedTxn === undefined, mismatch], ["sources" in options, undefined]);
  }
});
