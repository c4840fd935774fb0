import path from "node:path";

/**
 * The entry points of each program's worker threads. Each is bundled by itself, as NAME.cjs beside main.cjs.
 *
 * @type {Readonly<Record<string, readonly string[]>>}
 */
export const WORKERS = { logagent: ["rule-worker"] };

/**
 * How rolldown bundles a program, for npm and for the packages alike. A start from source spends most of its time on finding and
 * loading hundreds of files. A bundle is main.cjs, and a module for each part that the program loads with `import()`. It is CommonJS,
 * because Node then loads less of its own modules. Names and lines stay, for who reads a stack trace. Comments go, because V8 keeps
 * the source in memory. No types are checked: `npm run check` does that.
 *
 * @param {string} root the checkout
 * @param {string} program the folder of its main.ts
 * @returns {import("rolldown").BuildOptions & { input: string }}
 */
export function bundleOptions(root, program) {
  return {
    cwd: root,
    input: path.join(root, program, "main.ts"),
    platform: "node",
    // logctl's `version` is a verb, loaded when asked for, and also what `--version` prints.
    checks: { ineffectiveDynamicImport: false },
    // `npm pack` prints the name of a file on stdout, for scripts.
    onLog: (_level, { message }) => void process.stderr.write(`${message}\n`),
    output: {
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
  };
}
