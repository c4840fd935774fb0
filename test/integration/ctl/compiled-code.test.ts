import assert from "node:assert/strict";
import { existsSync, mkdirSync, readdirSync } from "node:fs";
import path from "node:path";
import { suite, test } from "node:test";
import { runBin, temporaryFolder } from "../../support/process.ts";

suite("logctl's compile cache", () => {
  const version = async (env: Readonly<Record<string, string | undefined>>) => {
    const { code, stderr } = await runBin("logctl", ["version"], {
      env: { NODE_COMPILE_CACHE: undefined, NODE_DISABLE_COMPILE_CACHE: undefined, ...env },
    });
    assert.deepEqual([code, stderr], [0, ""]);
  };

  test("is stored in the user's cache folder", async () => {
    const home = temporaryFolder("home");
    await version({ HOME: home, XDG_CACHE_HOME: undefined });
    assert.equal(readdirSync(path.join(home, ".cache", "logagent")).length, 1);
    const caches = path.join(home, "caches");
    mkdirSync(caches);
    await version({ HOME: home, XDG_CACHE_HOME: caches });
    assert.equal(readdirSync(path.join(caches, "logagent")).length, 1);
  });

  test("is skipped if the home folder does not exist", async () => {
    const home = path.join(temporaryFolder("home"), "not-there");
    await version({ HOME: home, XDG_CACHE_HOME: undefined });
    assert.equal(existsSync(home), false);
  });
});

test("a command does not load the modules of other commands", async () => {
  const trace = import.meta.resolve("../../support/ctl/print-modules.js");
  const { code, stdout } = await runBin("logctl", ["version"], {
    fromSource: true,
    env: { NODE_OPTIONS: `--import=${trace}` },
  });
  assert.equal(code, 0);
  const loaded = stdout.split("\n").filter((line) => line.startsWith("module "));
  assert.ok(loaded.some((line) => line.endsWith("/ctl/commands/version.ts")));
  const needless = /\/commands\/put\.ts$|\/node_modules\/(?:zod|@grpc)\//;
  assert.deepEqual(
    loaded.filter((line) => needless.test(line)),
    [],
  );
});
