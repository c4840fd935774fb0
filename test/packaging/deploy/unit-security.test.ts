import assert from "node:assert/strict";
import path from "node:path";
import { test } from "node:test";
import { ensureDependency } from "../../../scripts/build/dependency-cache.js";
import { librariesIn, unpackPackages } from "../../support/deps/debian-packages.js";
import { run } from "../../support/process.ts";
import { root, units } from "./deployed-files.ts";

/** On a scale of 0 to 10. Lower is better. */
const EXPOSURE_MAX = 2.0;

const recipe = path.join(root, "test/support/deps/recipes/systemd-analyze");
const unpacked = await ensureDependency("systemd-analyze", recipe, (target) =>
  unpackPackages("systemd-analyze", recipe, target),
);
const libraries = (await librariesIn(unpacked)).flatMap((folder) => [folder, path.join(folder, "systemd")]);

for (const { name } of units) {
  test(`systemd-analyze security accepts ${name}.service and rates its exposure at most ${EXPOSURE_MAX}`, async () => {
    const { code, stdout, stderr } = await run(
      path.join(unpacked, "usr/bin/systemd-analyze"),
      ["security", "--offline=true", path.join(root, `deploy/systemd/${name}.service`)],
      { env: { LD_LIBRARY_PATH: libraries.join(":") } },
    );
    assert.equal(code, 0, stderr);
    assert.doesNotMatch(stderr, new RegExp(`${name}\\.service:\\d+`));
    assert.ok(Number(/Overall exposure level for \S+ ([\d.]+)/.exec(stdout)?.[1]) <= EXPOSURE_MAX, stdout);
  });
}
