import assert from "node:assert/strict";
import { execFileSync } from "node:child_process";
import { existsSync, readFileSync, rmSync, statSync } from "node:fs";
import path from "node:path";
import { suite, type TestContext, test } from "node:test";
import type { PackageFile } from "../../../../scripts/package/package-file.ts";
import { TarballWriter } from "../../../../scripts/package/tarball.ts";
import { folderNameOf, type Target } from "../../../../scripts/package/target.ts";
import { temporaryFolder } from "../../../support/process.ts";

const TARGET: Target = {
  name: "logagent",
  arch: "x64",
  format: "tar",
  version: "1.2.3",
  timeSeconds: 1_700_000_000,
  isFast: true,
};

function workFolder(t: TestContext): string {
  t.mock.method(console, "error", () => undefined);
  const folder = temporaryFolder("tarball");
  t.after(() => rmSync(folder, { recursive: true, force: true }));
  return folder;
}

/** Writes a tarball, extracts it with tar, and returns its top-level folder. */
async function extracted(t: TestContext, files: readonly PackageFile[]): Promise<string> {
  const folder = workFolder(t);
  const out = path.join(folder, "out.tar.gz");
  await new TarballWriter().write(TARGET, { files, out });
  execFileSync("tar", ["-xzf", out, "-C", folder]);
  return path.join(folder, folderNameOf(TARGET));
}

suite("TarballWriter", () => {
  const paths = {
    "a short path": "share/a.md",
    "a path of more than 100 bytes below the top folder": `share/${"d".repeat(60)}/${"f".repeat(60)}`,
    "a file name of exactly 100 bytes": `share/${"f".repeat(100)}`,
    "a path of fewer than 100 characters and more than 100 bytes": `share/${"é".repeat(45)}`,
  };
  for (const [what, name] of Object.entries(paths))
    test(`keeps ${what}`, async (t) => {
      const top = await extracted(t, [{ path: `/usr/${name}`, content: "text", mode: 0o644 }]);
      assert.equal(readFileSync(path.join(top, name), "utf8"), "text");
    });

  test("keeps the long path of an empty folder", async (t) => {
    const name = `share/${"d".repeat(60)}/${"e".repeat(60)}`;
    const top = await extracted(t, [{ path: `/usr/${name}`, mode: 0o755 }]);
    assert.ok(statSync(path.join(top, name)).isDirectory());
  });

  const tooLong = {
    "a file name of more than 100 bytes": `share/${"f".repeat(101)}`,
    "a path that needs a prefix of more than 155 bytes": `${"d".repeat(80)}/${"e".repeat(80)}/${"f".repeat(80)}`,
  };
  for (const [what, name] of Object.entries(tooLong))
    test(`rejects ${what}`, async (t) => {
      const out = path.join(workFolder(t), "out.tar.gz");
      const files = [{ path: `/usr/${name}`, content: "text", mode: 0o644 }];
      await assert.rejects(new TarballWriter().write(TARGET, { files, out }), /too long for a ustar header/);
      assert.ok(!existsSync(out));
    });
});
