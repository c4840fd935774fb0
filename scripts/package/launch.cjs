// Starts a command from its bundle: `node launch.cjs COMMAND [ARGUMENT…]`. The bundle is COMMAND.bundle, beside this file.
//
// A bundle is text. Its first line is an index in JSON, and the CommonJS modules of the program follow. A module is read when the
// program first asks for it, so what is not used costs no time and no memory. The bundle and the native parts are opened at the start,
// and stay open. An update puts new files in their place, and the process that runs goes on with the old ones.
//
// A worker thread runs this same script, from memory, and reads its module through the descriptors of the main thread.
"use strict";
const fs = require("node:fs");
const Module = require("node:module");
const path = require("node:path");

/** @typedef {{ modules: Record<string, [start: number, bytes: number]>, natives: string[] }} Index starts count from the second line */
/** @typedef {{ fd: number, file: string, opened: import("node:fs").Stats }} HeldFile */

const INDEX_BYTES_MAX = 32 * 1024;

/** @type {{ command: string, bundle: HeldFile, entry: string } | undefined} */
const thread = __filename === "[worker eval]" ? require("node:worker_threads").workerData : undefined;
const [command = "", ...args] = thread === undefined ? process.argv.slice(2) : [thread.command];
const bundle = thread?.bundle ?? hold(`${command}.bundle`);
const { index, indexBytes } = readIndex();
const natives = new Map(thread === undefined ? index.natives.map((name) => [name, hold(name)]) : []);
/** @type {Map<string, { exports: unknown }>} */
const loaded = new Map();

if (thread === undefined) runCommand();
else load(thread.entry);

function runCommand() {
  const script = fs.readFileSync(__filename, "utf8");
  /** @param {string} entry */
  const startWorker = (entry) =>
    new (require("node:worker_threads").Worker)(script, {
      eval: true,
      workerData: { command, bundle, entry },
    });
  loaded.set("launcher", { exports: { startWorker } });
  showName();
  restoreVariables();
  if (command === "logctl")
    /** @type {{ keepCompiledCode(): void }} */ (load("./compiled-code.cjs")).keepCompiledCode();
  else {
    const { holdSignals } = /** @type {typeof import("../../base/hold-signals.js")} */ (
      load("./hold-signals.cjs")
    );
    holdSignals(command, args);
  }
  const { main } = /** @type {{ main(argv: string[]): Promise<number> }} */ (load("./main.cjs"));
  // A program that has nothing left to wait for, and has not ended, has failed.
  process.once("beforeExit", () => {
    process.exitCode ??= 1;
  });
  void main(args).then((code) => {
    process.exitCode = code;
  });
}

/**
 * The `require` of the bundle. It never looks for packages on the machine.
 *
 * @param {string} id
 * @returns {unknown}
 */
function load(id) {
  if (Module.isBuiltin(id)) return require(id);
  const name = id.replace(/^\.\//, "");
  const known = loaded.get(name);
  if (known !== undefined) return known.exports;
  const module = Object.assign(new Module(name), { require: load });
  loaded.set(name, module);
  try {
    evaluate(name, module);
  } catch (error) {
    loaded.delete(name);
    throw error;
  }
  return module.exports;
}

/**
 * @param {string} name
 * @param {Module} module
 */
function evaluate(name, module) {
  const native = natives.get(name);
  if (native !== undefined) {
    const held = `/proc/self/fd/${unchanged(native).fd}`;
    process.dlopen(module, fs.existsSync(held) ? held : native.file);
    return;
  }
  const place = index.modules[name];
  if (place === undefined) throw new Error(`Cannot load ${name}: it is not in ${bundle.file}`);
  const code = read(indexBytes + place[0], place[1]).toString();
  // Only code that is compiled this way goes through Node's compile cache.
  /** @type {Module & { _compile(code: string, file: string, format: string): void }} */ (module)._compile(
    code,
    path.join(bundle.file, name),
    "commonjs",
  );
}

/** @returns {{ index: Index, indexBytes: number }} */
function readIndex() {
  const head = read(0, INDEX_BYTES_MAX);
  const indexBytes = head.indexOf("\n") + 1;
  return { index: JSON.parse(head.toString("utf8", 0, indexBytes)), indexBytes };
}

/**
 * @param {number} start
 * @param {number} bytes
 */
function read(start, bytes) {
  const buffer = Buffer.allocUnsafeSlow(bytes);
  return buffer.subarray(0, fs.readSync(unchanged(bundle).fd, buffer, 0, bytes, start));
}

/**
 * @param {string} name
 * @returns {HeldFile}
 */
function hold(name) {
  const file = path.join(__dirname, name);
  const fd = fs.openSync(file, "r");
  return { fd, file, opened: fs.fstatSync(fd) };
}

/**
 * dpkg, rpm and tar make a new file. `cp` writes into the one that is open.
 *
 * @param {HeldFile} held
 */
function unchanged(held) {
  const { size, mtimeMs } = fs.fstatSync(held.fd);
  if (size === held.opened.size && mtimeMs === held.opened.mtimeMs) return held;
  throw new Error(
    `Cannot load from ${held.file}: it was overwritten while ${command} was running. Restart ${command}.`,
  );
}

/** `ps` shows the command as it was typed. `top`, `pgrep` and the journal go by the name of the main thread. */
function showName() {
  process.title = [command, ...args].join(" ");
  try {
    fs.writeFileSync("/proc/thread-self/comm", command);
  } catch {
    // Without /proc nothing shows a name.
  }
}

/** The command hid NODE_OPTIONS from this Node. A program that `logctl lock` or `logctl watch` starts gets it back. */
function restoreVariables() {
  const { HIDDEN_NODE_OPTIONS } = process.env;
  delete process.env.HIDDEN_NODE_OPTIONS;
  if (HIDDEN_NODE_OPTIONS) process.env.NODE_OPTIONS = HIDDEN_NODE_OPTIONS;
}
