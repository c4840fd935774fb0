import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { test } from "node:test";
import { fileURLToPath } from "node:url";

const LOGCTL = fileURLToPath(new URL("../../../ctl/bin.js", import.meta.url));

for (const mistake of [
  "--user root hunter2 get a",
  "--user root --password= hunter2 get a",
  "\u2013user=root:hunter2 get a",
  "root:hunter2 get a",
  "--cacert --user=root:hunter2 get a",
  "--command-timeout --user=root:hunter2 get a",
  "-w --password=hunter2 get a",
  "--passwordhunter2 get a",
]) {
  test(`logctl ${mistake} does not print the password`, () => {
    const args = [LOGCTL, "--endpoints", "https://127.0.0.1:1", ...mistake.split(" ")];
    const { status, stdout, stderr } = spawnSync(process.execPath, args, { encoding: "utf8" });
    assert.notEqual(status, 0);
    assert.match(stderr, /\*\*\*/);
    assert.doesNotMatch(stdout + stderr, /hunter2/);
  });
}
