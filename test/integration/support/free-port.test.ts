import assert from "node:assert/strict";
import { test } from "node:test";
import { run } from "../../support/process.ts";

test("freePort() never returns a port twice, even before anything listens on it", async () => {
  const module = JSON.stringify(import.meta.resolve("../../../scripts/demo/free-port.ts"));
  // 800 random ports would have about 14 collisions.
  const script = `import { freePort } from ${module}; for (let i = 0; i < 800; i += 1) console.log(await freePort());`;
  const { stdout } = await run(process.execPath, ["--input-type=module", "-e", script]);
  assert.equal(new Set(stdout.trim().split("\n")).size, 800);
});
