// Run by npm as `prepare`: builds dist/, the JavaScript of an installed package. npm runs `prepare` when it makes a package, of a
// clone (`npm pack`) or of a git address (`npm install git+…`), and also after it has filled a clone's node_modules. A clone runs its
// TypeScript as it is, so that the last has nothing to build.
//
//     node deploy/build-package.js [FOLDER]      builds FOLDER/dist, and not the one beside package.json
import { rmSync } from "node:fs";
import path from "node:path";
import process from "node:process";
import { fileURLToPath } from "node:url";

const root = path.dirname(path.dirname(fileURLToPath(import.meta.url)));

const PROGRAMS = ["logagent", "store", "ctl"];
/** The first three have native code. gRPC loads the last only for a server that tells of its channels. */
const NOT_BUNDLED = ["lmdb", "@node-rs/crc32", "koffi", "@grpc/proto-loader"];

/** npm names the folder that it packs, and none when it only installs. */
const isInstall = ["ci", "install"].includes(process.env.npm_command ?? "");
if (!isInstall || process.env.npm_package_resolved) {
  const dist = path.resolve(process.argv[2] ?? root, "dist");
  rmSync(dist, { recursive: true, force: true });
  for (const program of PROGRAMS) await bundle(program, dist);
}

/**
 * A start from source spends most of its time on finding and loading hundreds of files. A bundle is main.cjs, and a file for each
 * part that the program loads with `import()`. It is CommonJS, because Node then loads less of its own modules. Names and lines stay,
 * for who reads a stack trace. Comments go, because V8 keeps the source in memory. The packages are also in node_modules, with
 * their licences. No types are checked: `npm run check` does that.
 *
 * @param {string} program the folder of its main.ts
 * @param {string} dist
 */
async function bundle(program, dist) {
  const { build } = await import("rolldown");
  await build({
    cwd: root,
    input: path.join(root, program, "main.ts"),
    platform: "node",
    external: NOT_BUNDLED,
    // logctl's `version` is a verb, loaded when asked for, and also what `--version` prints.
    checks: { ineffectiveDynamicImport: false },
    // `npm pack` prints the name of a file on stdout, for scripts.
    onLog: (_level, { message }) => void process.stderr.write(`${message}\n`),
    output: {
      dir: path.join(dist, program),
      format: "cjs",
      strict: true,
      comments: false,
      // One character beyond Latin-1 makes V8 keep the whole file with two bytes for each.
      minify: { compress: false, mangle: false, codegen: { removeWhitespace: false, asciiOnly: true } },
      // What the store loads at its start stays in one file. Between files each call goes through a getter, also on the hot path.
      ...(program === "store" && { codeSplitting: { groups: [{ name: "start", tags: ["$initial"] }] } }),
      entryFileNames: "[name].cjs",
      chunkFileNames: "[name].cjs",
    },
  });
}
