// A dependency-cruiser config: the import rules of docs/architecture.md. Type-only imports count too.
import { OPTIONS, PURE } from "./purity.js";

/** @typedef {import("dependency-cruiser").IForbiddenRuleType} Rule */

const SOURCE_FOLDERS = "base|conf|store|kafka|logagent|ctl|console";
const ALL_FOLDERS = `${SOURCE_FOLDERS}|scripts|test|bench|examples`;
const SOURCE = `^(${SOURCE_FOLDERS})/`;
/** Every top-level entry of logagent/ is one layer, lowest first. */
const AGENT_STACK =
  "pipeline outputs state files inputs exactly-once runtime control history on-demand.ts agent.ts doctor migrate cli main.ts bin.js";

/** @type {import("dependency-cruiser").IConfiguration} */
export default {
  forbidden: [
    { name: "no-cycles", severity: "error", from: { path: SOURCE }, to: { circular: true } },

    mayImport("base/", []),
    mayImport("conf/", ["base/"]),
    mayImport("store/", ["base/", "conf/"]),
    mayImport("store/client/", ["base/", "conf/", "store/proto/"]),
    mayImport("kafka/", ["base/", "conf/"]),
    mayImport("logagent/", ["base/", "conf/", "store/client/", "kafka/"]),
    mayImport("ctl/", [
      "base/",
      "conf/",
      "store/(client|proto|backup)/",
      "console/server/command.ts",
      "kafka/consumer/",
    ]),
    mayImport("console/server/", [
      "base/",
      "conf/",
      "store/client/",
      "ctl/",
      "console/protocol/",
      "logagent/pipeline/",
    ]),
    mayImport("console/protocol/", ["base/", "conf/"]),
    mayImport("console/web/", ["base/", "console/protocol/"]),

    ...layers("store/", [
      "proto http2 tls client",
      "raft",
      "wal snap backend",
      "mvcc lease auth membership",
      "watch",
      "apply",
      "peer backup discovery",
      "replica",
      "server",
      "proxy",
    ]),
    forbid("store-core-takes-options", "^store/(?!client|discovery|server|proxy)[^/]+/", "^conf/"),
    forbid("store-does-not-use-its-client", "^store/(?!client|discovery|proxy)", "^store/client/"),

    ...layers("logagent/", AGENT_STACK.split(" ")),
    forbid(
      "inputs-are-independent",
      "^logagent/inputs/(\\w+)/",
      "^logagent/inputs/(?!$1/|shared/|file/)\\w+/",
    ),
    forbid(
      "inputs-are-used-through-kinds.ts",
      "^logagent/(?!inputs/|doctor/facts/)",
      "^logagent/inputs/(?!shared/|file/)\\w+/",
    ),
    forbid(
      "the-file-input-is-used-through-its-public-modules",
      "^logagent/(?!inputs/)",
      "^logagent/inputs/file/(?!(public|generations)\\.ts|commands/)",
    ),
    ...layers("logagent/pipeline/", ["encode", "framing", "parse", "container redact", "rules", "messages"]),
    ...layers("logagent/inputs/file/", [
      "discovery",
      "stream",
      "registry",
      "task",
      "metadata",
      "rotation",
      "reader",
      "scan",
    ]),

    ...layers("ctl/", [
      "errors.ts retry.ts",
      "format",
      "cli",
      "concurrency maintenance",
      "fleet",
      "commands",
    ]),
    ...layers("ctl/fleet/", [
      "*",
      "lists",
      "agents",
      "explain",
      "guards",
      "plan",
      "rollout",
      "queries",
      "replay watermark",
      "verify",
    ]),
    ...layers("ctl/fleet/rollout/", ["storage", "history", "gates", "*", "cli"]),
    ...layers("console/server/", ["http", "fleet host change replay store"]),

    usedOnlyBy("logagent/outputs/", "kafkajs|@platformatic/kafka"),
    usedOnlyBy("store/(server|client)/", "@grpc/grpc-js"),
    usedOnlyBy("store/tls/", "@peculiar/x509|reflect-metadata"),
    usedOnlyBy("store/backend/", "lmdb"),
    usedOnlyBy("console/web/", "preact|uplot"),
    { ...forbid("pure-modules-do-not-log", "", "(^|/)node_modules/pino/|^base/log/"), from: { path: PURE } },
    forbid("tail-is-for-demos-and-tests", SOURCE, "(^|/)node_modules/tail/"),
    forbid("web-runs-in-a-browser", "^console/web/", "(^|/)node_modules/(?!preact/|uplot/)"),
  ],
  options: { ...OPTIONS, tsPreCompilationDeps: true },
};

/**
 * Outside itself, `folder` may import only `others` from this repository.
 *
 * @type {(folder: string, others: string[]) => Rule}
 */
function mayImport(folder, others) {
  return forbid(
    `imports-of-${folder}`,
    `^${folder}`,
    `^(?!${[folder, ...others].join("|")})(${ALL_FOLDERS})/`,
  );
}

/**
 * The entries of `parent`, lowest layer first. A layer may import only itself and lower layers, so whatever is not
 * listed is the top layer. `*` stands for a folder's own files.
 *
 * @type {(parent: string, rows: string[]) => Rule[]}
 */
function layers(parent, rows) {
  const oneOf = (/** @type {string[]} */ some) =>
    `(${some.join(" ").replaceAll(" ", "|").replaceAll("*", "[^/]+\\.ts")})(/|$)`;
  return rows.map((row, index) =>
    forbid(
      `layers-of-${parent}`,
      `^${parent}${oneOf([row])}`,
      `^${parent}(?!${oneOf(rows.slice(0, index + 1))})`,
    ),
  );
}

/** @type {(folder: string, packages: string) => Rule} */
function usedOnlyBy(folder, packages) {
  return forbid(
    `library-of-${folder}`,
    `^(?!${folder})(${SOURCE_FOLDERS})/`,
    `(^|/)node_modules/(${packages})/`,
  );
}

/** @type {(name: string, from: string, to: string) => Rule} */
function forbid(name, from, to) {
  return { name, severity: "error", from: { path: from }, to: { path: to } };
}
