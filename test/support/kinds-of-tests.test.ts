import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { longestFirst, quickTests } from "./runner/kinds-of-tests.ts";

const FILES: Readonly<Record<string, string>> = {
  "test/unit/base/clock.test.ts": 'import { systemClock } from "../../base/clock.ts";',
  "test/base/folder.test.ts": 'import { eventually, temporaryFolder } from "../support/process.ts";',
  "test/unit/base/glob.test.ts": 'import fc from "fast-check";',
  "test/system/base/log.test.ts": 'import {\n  run,\n  temporaryFolder,\n} from "../support/process.ts";',
  "test/ctl/put.test.ts": 'import { logctl } from "./run-logctl.ts";',
  "test/unit/ctl/run-logctl.ts": 'import { runBin } from "../support/process.ts";',
  "test/ctl/words.test.ts": 'import type { Result } from "./run-logctl.ts";',
  "test/e2e/main-job.test.ts": 'import { startKafka } from "../support/kafka.ts";',
  "test/simulation/raft/sim.test.ts": 'import { runSeed } from "./run-seed.ts";',
  "test/store/apply.test.ts": 'import { openBackend } from "../../store/backend/lmdb-backend.ts";',
  "test/store/etcd.test.ts": 'import { ensureEtcd } from "./deps/programs.js";',
  "test/integration/store/proto.test.ts": 'import { execFileSync } from "node:child_process";',
  "store/backend/lmdb-backend.ts": 'import { open } from "lmdb";',
  "test/support/deps/programs.js": "",
};
const tests = Object.keys(FILES).filter((file) => file.endsWith(".test.ts"));
const read = (file: string): string => FILES[file] ?? "";

suite("quickTests()", () => {
  test("leaves out what needs a program, a part, a database or chance, also by way of another file", () =>
    assert.deepEqual(quickTests(tests, read), [
      "test/unit/base/clock.test.ts",
      "test/base/folder.test.ts",
      "test/ctl/words.test.ts",
    ]));
});

suite("longestFirst()", () => {
  test("begins with the long ones and ends with the quick ones", () =>
    assert.deepEqual(longestFirst(tests, read), [
      "test/simulation/raft/sim.test.ts",
      "test/e2e/main-job.test.ts",
      "test/system/base/log.test.ts",
      "test/ctl/put.test.ts",
      "test/store/etcd.test.ts",
      "test/integration/store/proto.test.ts",
      "test/unit/base/clock.test.ts",
      "test/base/folder.test.ts",
      "test/unit/base/glob.test.ts",
      "test/ctl/words.test.ts",
      "test/store/apply.test.ts",
    ]));
});
