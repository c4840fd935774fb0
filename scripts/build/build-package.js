// npm's `prepare` script: builds dist/, the JavaScript of an installed package. npm runs it when it packs a clone (`npm
// pack`) or a git URL (`npm install git+…`), and also after installing a clone's node_modules. A clone runs the
// TypeScript directly, so that last case builds only the console's page.
//
//     node scripts/build/build-package.js [FOLDER]      builds FOLDER/dist instead of ./dist
import { existsSync, rmSync } from "node:fs";
import path from "node:path";
import process from "node:process";
import { fileURLToPath } from "node:url";
import { ensurePage, inlinePage } from "./build-page.js";
import { bundleOptions, WORKERS } from "./bundle-options.js";

const root = path.resolve(fileURLToPath(new URL("../..", import.meta.url)));

const PROGRAMS = ["logagent", "store", "ctl"];
/** All but the last have native code. gRPC loads the last only for a server with channelz. */
const NOT_BUNDLED = ["lmdb", "@node-rs/crc32", "koffi", "lz4-napi", "snappy", "@grpc/proto-loader"];

/** npm sets `npm_package_resolved` when it packs a folder, but not when it only installs. */
const isInstall = ["ci", "install"].includes(process.env.npm_command ?? "");
if (!isInstall || process.env.npm_package_resolved) {
  const dist = path.resolve(process.argv[2] ?? root, "dist");
  rmSync(dist, { recursive: true, force: true });
  for (const program of PROGRAMS) await bundle(program, dist);
} else if (existsSync(path.join(root, "node_modules", "rolldown"))) {
  // `npm ci --omit=dev` does not install the bundler. Everything except the console still works.
  await ensurePage();
}

/**
 * Bundles a program and its workers. The bundled packages also ship in node_modules, with their licences.
 *
 * @param {string} program the folder that contains its main.ts
 * @param {string} dist
 */
async function bundle(program, dist) {
  const { build } = await import("rolldown");
  const options = bundleOptions(root, program);
  const output = { ...options.output, dir: path.join(dist, program) };
  await build({ ...options, external: NOT_BUNDLED, plugins: [inlinePage(root)], output });
  for (const worker of WORKERS[program] ?? []) {
    const input = path.join(root, program, `${worker}.ts`);
    await build({ ...options, input, external: NOT_BUNDLED, output: { ...output, codeSplitting: false } });
  }
}
