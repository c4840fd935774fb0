import assert from "node:assert/strict";
import { globSync, readFileSync, rmSync } from "node:fs";
import path from "node:path";
import { suite, test } from "node:test";
import { packageVersion } from "../../../base/version.ts";
import { useOptionalLibraries } from "./optional-libraries.ts";
import { typeFirstRollout, typeReadmeCommands } from "./readme-commands.ts";
import { newUserShell, TEST_TIMEOUT_MS } from "./user-shell.ts";

const root = path.resolve(import.meta.dirname, "../../..");

suite("npm install --global of the packed file", () => {
  test("installs the tested dependency versions, and the commands of the README and the tutorial work", {
    timeout: TEST_TIMEOUT_MS,
  }, async (context) => {
    context.after(() => rmSync(path.join(root, "dist"), { recursive: true, force: true }));
    const shell = newUserShell();
    await shell.run("npm", "pack", "--silent", "--pack-destination", shell.folder, root);
    await shell.run("npm", "install", "--global", `./logagent-${packageVersion()}.tgz`);
    const installed = (await shell.run("npm", "root", "--global")).stdout.trim();
    assertTestedVersions(path.join(installed, "logagent"));
    await typeReadmeCommands(shell);
    await typeFirstRollout(shell);
    await useOptionalLibraries("logagent", shell.env);
  });
});

/** lmdb uses these only to locate its native addon, so npm may choose their versions. */
const FINDERS = ["detect-libc", "node-addon-api", "node-gyp-build-optional-packages"];

/** Asserts that each installed package has a version listed in package-lock.json. */
function assertTestedVersions(folder: string): void {
  const lock = JSON.parse(readFileSync(path.join(root, "package-lock.json"), "utf8")) as Lock;
  const tested = new Set(
    Object.entries(lock.packages).map(
      ([at, { version }]) => `${at.split("node_modules/").at(-1)}@${version}`,
    ),
  );
  const files = globSync("node_modules/{*,@*/*}/package.json", { cwd: folder });
  const installed = files
    .map((file) => JSON.parse(readFileSync(path.join(folder, file), "utf8")) as Manifest)
    .filter(({ name }) => !FINDERS.includes(name));
  assert.ok(installed.length > 50, `${installed.length} packages in ${folder}`);
  const others = installed.map(({ name, version }) => `${name}@${version}`).filter((id) => !tested.has(id));
  assert.deepEqual(others, []);
}

interface Lock {
  readonly packages: Readonly<Record<string, { readonly version?: string }>>;
}
interface Manifest {
  readonly name: string;
  readonly version: string;
}
