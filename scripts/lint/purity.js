// A dependency-cruiser config: pure modules must not reach I/O, even through other modules. biome.jsonc lists the pure
// modules, and bans clocks, timers and randomness in them. Unlike layers.js, this ignores type-only imports.
import { existsSync, readFileSync } from "node:fs";

const biome = JSON.parse(readFileSync("biome.jsonc", "utf8").replace(/^\s*\/\/.*$/gm, ""));
/** @type {string[]} */
export const PURE_PATHS = biome.overrides[0].includes.map((/** @type {string} */ glob) =>
  glob.replace("**", ""),
);
const missing = PURE_PATHS.filter((name) => !existsSync(name));
if (missing.length > 0)
  throw new Error(`biome.jsonc lists pure modules that do not exist: ${missing.join(", ")}`);
export const PURE = PURE_PATHS.map((name) => `^${name}`);

export const OPTIONS = {
  doNotFollow: { path: "node_modules" },
  enhancedResolveOptions: {
    exportsFields: ["exports"],
    conditionNames: ["import", "require", "node", "default"],
  },
};

/** In the graph, Node's own modules are the names without a file extension. */
const NODE_BUILTINS = "^(?!buffer$|assert)[a-z0-9_/]+$";
const IO_LIBRARIES = "(^|/)node_modules/(pino|lmdb|@grpc|kafkajs|@platformatic/kafka|p-queue|tail)/";
/** These modules use Node only for a hash, a deep comparison, or to load RE2 or the local time zone. The graph has no edges from them. */
const TRUSTED =
  "^(store/membership/member-id|conf/fleet/(staging|merge-lists)|base/patterns/re2|base/fs/zone-file|logagent/pipeline/encode/keyed-hash)\\.ts$";

/** @type {import("dependency-cruiser").IConfiguration} */
export default {
  forbidden: [
    {
      name: "pure-module-reaches-io",
      severity: "error",
      from: { path: PURE },
      to: { path: [NODE_BUILTINS, IO_LIBRARIES], reachable: true },
    },
  ],
  options: { ...OPTIONS, doNotFollow: { path: ["node_modules", TRUSTED] } },
};
