// Run by npm as `prepare`: builds dist/, the JavaScript of an installed package. npm runs `prepare` when it makes a package, of a
// clone (`npm pack`) or of a git address (`npm install git+…`), and also after it has filled a clone's node_modules. A clone runs its
// TypeScript as it is, so that the last builds only the console's page.
//
//     node scripts/build/build-package.js [FOLDER]      builds FOLDER/dist, and not the one beside package.json
import { existsSync, rmSync } from "node:fs";
import path from "node:path";
import process from "node:process";
import { fileURLToPath } from "node:url";
import { ensurePage, pageInside } from "./build-page.js";
import { bundleOptions, WORKERS } from "./bundle-options.js";

const root = path.resolve(fileURLToPath(new URL("../..", import.meta.url)));

const PROGRAMS = ["logagent", "store", "ctl"];
/** The first three have native code. gRPC loads the last only for a server that tells of its channels. */
const NOT_BUNDLED = ["lmdb", "@node-rs/crc32", "koffi", "@grpc/proto-loader"];

/** npm names the folder that it packs, and none when it only installs. */
const isInstall = ["ci", "install"].includes(process.env.npm_command ?? "");
if (!isInstall || process.env.npm_package_resolved) {
  const dist = path.resolve(process.argv[2] ?? root, "dist");
  rmSync(dist, { recursive: true, force: true });
  for (const program of PROGRAMS) await bundle(program, dist);
} else if (existsSync(path.join(root, "node_modules", "rolldown"))) {
  // `npm ci --omit=dev` brings nothing to build with. The other commands run all the same.
  await ensurePage();
}

/**
 * The packages that a bundle has are also in node_modules, with their licences.
 *
 * @param {string} program the folder of its main.ts
 * @param {string} dist
 */
async function bundle(program, dist) {
  const { build } = await import("rolldown");
  const options = bundleOptions(root, program);
  const output = { ...options.output, dir: path.join(dist, program) };
  await build({ ...options, external: NOT_BUNDLED, plugins: [pageInside(root)], output });
  for (const worker of WORKERS[program] ?? []) {
    const input = path.join(root, program, `${worker}.ts`);
    await build({ ...options, input, external: NOT_BUNDLED, output: { ...output, codeSplitting: false } });
  }
}
