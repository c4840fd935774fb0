// Prints the no-loss table. See README.md for the options. This file has no type annotations, so that older versions of
// Node can run it. It installs the dependencies, then runs harness/main.ts with the project's Node in a new mount
// namespace.
const { spawnSync } = require("node:child_process");
const { join } = require("node:path");

const root = join(__dirname, "../..");
const unshare = [...(process.getuid?.() === 0 ? [] : ["--map-root-user"]), "--mount"];
const node = [join(root, "node_modules/.bin/node"), "--disable-warning=TimeoutNegativeWarning"];

if (spawnSync("unshare", [...unshare, "true"]).status !== 0) {
  console.error(
    "The full disk is a tmpfs. It needs Linux, unshare (util-linux), and root or user namespaces.",
  );
  process.exit(1);
}
if (
  spawnSync(process.execPath, [join(root, "scripts/build/prepare.js")], { stdio: ["ignore", 2, 2] })
    .status !== 0
)
  process.exit(1);
const main = [...node, join(__dirname, "harness/main.ts"), ...process.argv.slice(2)];
process.exit(spawnSync("unshare", [...unshare, ...main], { stdio: "inherit" }).status ?? 1);
