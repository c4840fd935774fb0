import assert from "node:assert/strict";
import { mkdtempDisposableSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { nodeDisk } from "../../../../../base/fs/node-disk.ts";
import { readLedger } from "../../../../../logagent/cli/audit/audit-ledger.ts";
import { watermarkFile } from "../../../../../logagent/control/watermark/watermark-file.ts";

test("an audit shows the gaps of its own sink and of a removed one", async () => {
  using folder = mkdtempDisposableSync(join(tmpdir(), "audit-"));
  const gaps = ["t", "other/t", "removed/t"].map((topic) => ({ topic, fromMs: 1, toMs: 2, reason: "" }));
  await watermarkFile(nodeDisk, folder.path).write({
    topics: [],
    gaps,
    entries: [],
    instances: [],
    savedAtMs: 3,
  });
  const ledger = await readLedger(folder.path, { otherSinks: ["other"], losses: [].values() });
  assert.deepEqual(
    ledger.gaps.map(({ topic }) => topic),
    ["t", "removed/t"],
  );
});
