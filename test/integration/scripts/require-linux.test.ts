import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import path from "node:path";
import { test } from "node:test";
import { root } from "../../../scripts/build/dependency-cache.js";
import { run } from "../../support/process.ts";

const scripts: Record<string, string> = JSON.parse(
  readFileSync(path.join(root, "package.json"), "utf8"),
).scripts;
const demosAndTests = Object.entries(scripts).filter(([, command]) =>
  / (?:scripts\/demo|test)\//.test(command),
);

for (const [platform, system] of Object.entries({ darwin: "macOS", win32: "Windows" }))
  test(`on ${system}, the demos and tests say first that they need Linux, and name the dev container`, async () => {
    const pretend = `Object.defineProperty(process, "platform", { value: "${platform}" })`;
    const env = { NODE_OPTIONS: `--import=data:text/javascript,${encodeURIComponent(pretend)}` };
    assert.partialDeepStrictEqual(
      demosAndTests.map(([name]) => name),
      ["start", "cluster", "fleet", "test"],
    );
    for (const [name, command] of demosAndTests) {
      // The function keeps a script without the check from installing or running anything.
      const { code, stderr } = await run("sh", ["-c", `npm() { exit 99; }; ${command}`], { cwd: root, env });
      assert.equal(code, 1, name);
      assert.match(
        stderr,
        new RegExp(`^.* need Linux, but this is ${system}\\. .* dev container .*\\n$`),
        name,
      );
    }
  });
