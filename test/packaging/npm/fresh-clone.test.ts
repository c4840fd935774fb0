import assert from "node:assert/strict";
import { test } from "node:test";
import { packageVersion } from "../../../base/version.ts";
import { run } from "../../support/process.ts";
import { newUserShell, repositoryOfThisTree, TEST_TIMEOUT_MS } from "./user-shell.ts";

const OPTIONS = { timeout: TEST_TIMEOUT_MS };

test("npm pack in a fresh clone installs the dependencies and packs the build", OPTIONS, async () => {
  const shell = newUserShell();
  const { stdout } = await shell.run("npm", "pack", "--silent", await repositoryOfThisTree(shell));
  assert.equal(stdout, `logagent-${packageVersion()}.tgz\n`);
  const files = (await shell.run("tar", "-tf", stdout.trim())).stdout.split("\n");
  for (const file of [
    "dist/logagent/main.cjs",
    "dist/logagent/rule-worker.cjs",
    "node_modules/re2js/package.json",
  ])
    assert.ok(files.includes(`package/${file}`), file);
});

test("npm pack reports the failed command if it cannot install the dependencies", OPTIONS, async () => {
  const shell = newUserShell();
  const cwd = await repositoryOfThisTree(shell);
  const { code, stderr } = await run("npm", ["pack", "--offline"], { cwd, env: shell.env });
  assert.notEqual(code, 0);
  assert.match(stderr, /^npm ci .*: ended with 1$/m);
  assert.doesNotMatch(stderr, /^\s+at /m);
});
