import assert from "node:assert/strict";
import { readdirSync, writeFileSync } from "node:fs";
import path from "node:path";
import { suite, test } from "node:test";
import { ensureDependency } from "../../../scripts/build/dependency-cache.js";
import { CommandError } from "../../../scripts/build/progress.js";
import { temporaryFolder } from "../../support/process.ts";

process.env.TEST_DOWNLOADS = temporaryFolder("downloads");
const recipe = temporaryFolder("recipe");

/** A dependency whose first attempts fail. Each attempt writes a file with its number. */
function dependency(name: string, { failures }: { readonly failures: number }) {
  let attempts = 0;
  const make = async (target: string) => {
    attempts += 1;
    writeFileSync(path.join(target, `${attempts}`), "");
    if (attempts <= failures) throw new CommandError("go build: ended with 1", "connection reset");
  };
  return { ensure: () => ensureDependency(name, recipe, make, { retryMs: 0 }), attempts: () => attempts };
}

suite("ensureDependency()", () => {
  test("builds once for concurrent calls", async () => {
    const { ensure, attempts } = dependency("shared", { failures: 0 });
    await Promise.all([ensure(), ensure()]);
    assert.equal(attempts(), 1);
  });

  test("starts anew in an empty folder after a command fails", async () => {
    const { ensure } = dependency("interrupted", { failures: 2 });
    assert.deepEqual(readdirSync(await ensure()), ["3"]);
  });

  test("reports the command's output after three failures, and lets a later call try again", async () => {
    const { ensure } = dependency("unreachable", { failures: 3 });
    await assert.rejects(ensure(), { name: "DependencyError", output: "connection reset" });
    assert.deepEqual(readdirSync(await ensure()), ["4"]);
  });
});
