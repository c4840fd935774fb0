import assert from "node:assert/strict";
import { copyFileSync, mkdirSync, readFileSync } from "node:fs";
import path from "node:path";
import { suite, test } from "node:test";
import { run, temporaryFolder } from "../../support/process.ts";

const root = path.resolve(import.meta.dirname, "../../..");
const COMMANDS = { logagent: "logagent/bin.js", logstore: "store/bin.js", logctl: "ctl/bin.js" };
const OLD_NODE = reporting("20.20.2");

/** A module that makes this Node report another version. */
function reporting(version: string): string {
  return `data:text/javascript,${encodeURIComponent(`
    Object.defineProperty(process, "version", { value: "v${version}" });
    Object.defineProperty(process, "versions", { value: { ...process.versions, node: "${version}" } });
  `)}`;
}

/** The files of an installed package that need no build. */
function packageWithoutDist(): string {
  const folder = temporaryFolder("package");
  for (const file of [
    "package.json",
    "base/launch.js",
    "base/hold-signals.js",
    "ctl/compiled-code.js",
    ...Object.values(COMMANDS),
  ]) {
    mkdirSync(path.dirname(path.join(folder, file)), { recursive: true });
    copyFileSync(path.join(root, file), path.join(folder, file));
  }
  return folder;
}

suite("launch()", () => {
  for (const [command, file] of Object.entries(COMMANDS)) {
    test(`${command} says in one line which Node it needs and where to get it`, async () => {
      const args = ["--import", OLD_NODE, path.join(packageWithoutDist(), file), "--version"];
      const { code, stdout, stderr } = await run(process.execPath, args);
      assert.deepEqual({ code, stdout }, { code: 1, stdout: "" });
      assert.equal(
        stderr,
        `${command} requires Node 26.6 or later, but this is v20.20.2. Get it from https://nodejs.org/en/download. The deb, rpm and tarball packages include their own Node.\n`,
      );
    });
  }

  test("admits the same versions as `engines`", async () => {
    assert.equal(JSON.parse(readFileSync(path.join(root, "package.json"), "utf8")).engines.node, ">=26.6");
    const logctl = path.join(packageWithoutDist(), COMMANDS.logctl);
    const admitted = [];
    for (const version of ["24.21.0", "25.9.0", "26.5.1", "26.6.0", "27.0.0"]) {
      const { stderr } = await run(process.execPath, ["--import", reporting(version), logctl]);
      if (!stderr.includes("requires Node")) admitted.push(version);
    }
    assert.deepEqual(admitted, ["26.6.0", "27.0.0"]);
  });

  test("in a clone, points to the clone's own Node", async () => {
    const args = ["--import", OLD_NODE, path.join(root, COMMANDS.logctl), "--version"];
    assert.match(
      (await run(process.execPath, args)).stderr,
      /\. Run `npx --no-install logctl` in the clone .*include their own Node\.\n$/,
    );
  });

  for (const [platform, system] of Object.entries({ darwin: "macOS", win32: "Windows" })) {
    // Only the launcher sees the fake platform. Node and the native packages need the real one.
    const pretend = `data:text/javascript,${encodeURIComponent(`
      Object.defineProperty(process, "platform", {
        get: () => (new Error().stack.split("\\n")[2].includes("/base/launch.js") ? "${platform}" : "linux"),
      });
    `)}`;
    const runThere = (file: string, ...args: string[]) =>
      run(process.execPath, ["--import", pretend, path.join(root, file), ...args]);

    test(`the agent says on ${system} that it needs Linux, before it reads its config`, async () => {
      for (const subcommand of ["run", "preview"]) {
        const { code, stderr } = await runThere(COMMANDS.logagent, subcommand, "--config", "/no/such.yaml");
        assert.equal(code, 1);
        assert.match(
          stderr,
          new RegExp(`^logagent ${subcommand} requires Linux, but this is ${system}\\. .*\\n$`),
        );
      }
    });

    test(`check, help, version and logctl work on ${system}`, async () => {
      const check = ["check", "--config", path.join(root, "conf/examples/agent.yaml")];
      for (const args of [check, ["--help"], ["--version"], ["run", "--help"]])
        assert.equal((await runThere(COMMANDS.logagent, ...args)).code, 0, args.join(" "));
      assert.equal((await runThere(COMMANDS.logctl, "version")).code, 0);
    });
  }

  test("says that a package is not built", async () => {
    const { code, stderr } = await run(process.execPath, [path.join(packageWithoutDist(), COMMANDS.logctl)]);
    assert.equal(code, 1);
    assert.match(stderr, /^logctl is not built: .* without --ignore-scripts\.\n$/);
  });
});
