import assert from "node:assert/strict";
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { eventually, run, startProcess, temporaryFolder } from "../support/process.ts";

const RUNNER = join(import.meta.dirname, "../../bench/run.ts");

for (const [args, code, expected] of [
  [["--help"], 0, /store-transport/],
  [["--quik"], 2, /Did you mean --quick/],
  [["store-transport", "nope", "--quick"], 2, /no benchmark "nope"/],
  [["--quick", "--rounds", "0"], 2, /whole number/],
] as const)
  test(`npm run bench -- ${args.join(" ")} starts nothing, and says why`, async () => {
    const result = await run(process.execPath, [RUNNER, ...args]);
    assert.equal(result.code, code);
    assert.match(result.stdout + result.stderr, expected);
  });

test("npm run bench rejects a missing peer script before it measures anything", async () => {
  const result = await run(process.execPath, [RUNNER, "agent-ship"], {
    env: { BENCH_SHIPPERS: "no-such.sh" },
  });
  assert.equal(result.code, 1);
  assert.match(result.stderr, /ENOENT.*no-such\.sh/);
});

test("npm run bench removes its files when it is interrupted", async () => {
  const folder = temporaryFolder();
  const ours = () => readdirSync(folder).filter((name) => name.startsWith("logagent-"));
  await using runner = await startProcess(process.execPath, [RUNNER, "store-transport", "--quick"], {
    env: { TMPDIR: folder },
  });
  await eventually(() => assert.notDeepEqual(ours(), []), { timeoutMs: 60_000 });
  process.kill(runner.pid, "SIGINT");
  assert.equal((await runner.exited).code, 130);
  assert.deepEqual(ours(), []);
});
