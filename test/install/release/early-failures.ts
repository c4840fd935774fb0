import assert from "node:assert/strict";
import { test } from "node:test";
import { root } from "../../../scripts/build/dependency-cache.js";
import { temporaryFolder } from "../../support/process.ts";
import { ensureBaseRoot } from "./base-root.ts";
import { privatePodman, shWithArm64 } from "./shell.ts";

export function testEarlyFailures(): void {
  test("if tools are missing, and names them all", async () => {
    const output = await failedRelease({ setup: "PATH=/nonexistent", flags: "--key test@example.com" });
    for (const tool of ["go", "podman", "helm", "syft", "gpg", "rpmsign"])
      assert.match(output, new RegExp(`^  ${tool}: `, "m"));
  });

  test("if the key is unknown or empty", async () => {
    const setup = `export GNUPGHOME=${temporaryFolder("gpg")}`;
    assert.match(await failedRelease({ setup, flags: "--key test@example.com" }), /No secret key/);
    assert.match(await failedRelease({ setup, flags: "--key ''" }), /must not be empty/);
  });

  test("if the output directory has files", async () => {
    assert.match(await failedRelease({ setup: "touch old.deb", flags: "" }), /is not empty/);
  });

  test("if the base image lacks an architecture", async () => {
    const setup = `${privatePodman()}
      podman import --quiet --arch arm64 '${await ensureBaseRoot("arm64")}' localhost/base`;
    const output = await failedRelease({ setup, flags: "--base-image containers-storage:localhost/base" });
    assert.match(output, /Cannot build FROM \S+ for linux\/amd64/);
  });
}

/** Runs `setup` and then the command in an empty output directory, and returns the command's output. */
async function failedRelease({
  setup,
  flags,
}: {
  readonly setup: string;
  readonly flags: string;
}): Promise<string> {
  const command = `'${process.execPath}' '${root}/scripts/package/release/main.ts' --out "$PWD" ${flags}`;
  const output = await shWithArm64(`${setup}\n! ${command} 2>&1`, {
    cwd: temporaryFolder("out"),
    env: { LC_ALL: "C" },
  });
  assert.doesNotMatch(output, /Helm chart|npm package/);
  return output;
}
