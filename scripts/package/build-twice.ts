// Checks that the build of HEAD is reproducible, byte for byte. Arguments are passed to `npm run package`.
//   npx node scripts/package/build-twice.ts [--fast] [--arch x64] …
// The two builds use fresh clones and differ in folder, umask, time zone and locale. Exits with 1 if a file differs.
import { execFileSync, spawnSync } from "node:child_process";
import { mkdirSync, mkdtempSync, readdirSync, readFileSync } from "node:fs";
import os from "node:os";
import path from "node:path";
import { root } from "../build/dependency-cache.js";

// Resolve HEAD once, because it may move during the first build.
const commit = execFileSync("git", ["rev-parse", "HEAD"], { cwd: root, encoding: "utf8" }).trim();
const folder = mkdtempSync(path.join(os.tmpdir(), "logagent-twice-"));
const first = build("first", 0o022, { TZ: "UTC", LC_ALL: "C" });
const second = build("another place/second", 0o077, { TZ: "Pacific/Kiritimati", LC_ALL: "et_EE.UTF-8" });

for (const name of readdirSync(first).sort()) {
  const bytes = readFileSync(path.join(first, name));
  const isEqual = bytes.equals(readFileSync(path.join(second, name)));
  console.log(
    `${isEqual ? "equal  " : "DIFFERS"} ${(bytes.length / 1e6).toFixed(1).padStart(5)} MB  ${name}`,
  );
  if (!isEqual) process.exitCode = 1;
}
console.log(`Both builds of ${commit} are kept in ${folder}.`);

/** Returns the folder with the packages. */
function build(name: string, umask: number, variables: Readonly<Record<string, string>>): string {
  const clone = path.join(folder, name);
  process.umask(umask);
  mkdirSync(clone, { recursive: true });
  const run = (command: string, ...args: string[]) => {
    const env = { ...process.env, ...variables };
    const { status } = spawnSync(command, args, { cwd: clone, env, stdio: ["ignore", 2, 2] });
    if (status !== 0) throw new Error(`${command} ${args.join(" ")} exited with ${status} in ${clone}`);
  };
  run("git", "clone", "--quiet", "--no-checkout", root, ".");
  run("git", "checkout", "--quiet", "--detach", commit);
  run("npm", "run", "package", "--", ...process.argv.slice(2));
  return path.join(clone, "dist", "packages");
}
