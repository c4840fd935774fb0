// A V8 code cache for the bundles that tests start over and over. Node's compile cache is taken
// before a module runs, so every process compiles the functions that it calls again. This one is taken at exit, and
// has them. built-package.ts copies this file next to the bundles.
"use strict";
const fs = require("node:fs");
const Module = require("node:module");
const path = require("node:path");
const { cachedDataVersionTag } = require("node:v8");
const vm = require("node:vm");

const FOLDER = path.join(__dirname, "code-cache");
const AGENT_BUILTINS = ["child_process", "crypto", "dns", "fs/promises", "http", "http2", "tls", "zlib"];

/** @typedef {Module & { _compile(code: string, file: string, format?: string): unknown }} CompilingModule */

/** @type {{ script: vm.Script, file: string, tag: number }[]} */
const uncached = [];
const prototype = /** @type {CompilingModule} */ (Module.prototype);
const compileWithNode = prototype._compile;

prototype._compile = function (code, filename, format) {
  // Only Node's own loader gives a module `import()` without a warning.
  if (!path.dirname(filename).endsWith(".bundle") || code.includes('import("'))
    return compileWithNode.call(this, code, filename, format);
  // The tag covers V8's flags, which the agent and the store change while they run.
  const tag = cachedDataVersionTag();
  const file = path.join(FOLDER, [...filename.split(path.sep).slice(-2), tag].join("-"));
  const cachedData = readCache(file);
  const source = `(function (exports, require, module, __filename, __dirname) {${code}\n})`;
  const script = new vm.Script(source, { filename, ...(cachedData && { cachedData }) });
  if (cachedData === undefined) uncached.push({ script, file, tag });
  const { exports } = this;
  return script
    .runInThisContext()
    .call(exports, exports, this.require, this, filename, path.dirname(filename));
};

// `logagent run` changes V8's flags, after which V8 rejects the code cache of Node's own modules.
if (process.argv[2] === "run") for (const name of AGENT_BUILTINS) require(`node:${name}`);

process.once("exit", () => {
  for (const { script, file, tag } of uncached) {
    if (tag !== cachedDataVersionTag()) continue;
    const temporary = `${file}.${process.pid}-${Math.random()}`;
    try {
      fs.writeFileSync(temporary, script.createCachedData());
      fs.renameSync(temporary, file);
    } catch {
      // A test may have taken away the permission, the space or the descriptors. The next process tries again.
    }
  }
});

/** @param {string} file */
function readCache(file) {
  try {
    return fs.readFileSync(file);
  } catch {
    return undefined;
  }
}
