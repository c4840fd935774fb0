import path from "node:path";
import { importsOf, runtimeImportsOf, type SourceText } from "./source-text.ts";

/** What stands lower may not import what stands higher; neighbours on one step may import each other. */
const STORE_STEPS: readonly (readonly string[])[] = [
  ["proto", "http2", "tls"],
  ["raft"],
  ["wal", "snap", "backend"],
  ["mvcc", "lease", "auth", "membership"],
  ["watch"],
  ["apply"],
  ["peer", "backup", "discovery"],
  ["replica"],
  ["server"],
  ["proxy"],
  ["."],
];
const AGENT_STEPS: readonly (readonly string[])[] = [
  ["hot-path"],
  ["framing"],
  ["container"],
  ["rules"],
  ["checkpoint"],
  ["source", "sink", "audit"],
  ["task", "status", "memory", "own", "questions"],
  ["messages", "positions"],
  ["journal", "syslog"],
  ["config"],
  ["identity"],
  ["commands", "doctor", "."],
];

/** The folders of logagent/inputs/file/, and the files above them. */
const SOURCE_STEPS: readonly (readonly string[])[] = [
  ["disk"],
  ["shared"],
  ["context"],
  ["compressed"],
  ["lanes"],
  ["identity"],
  ["held"],
  ["reading"],
  ["losses"],
  ["following"],
  ["copies"],
  ["matching"],
  ["finding"],
  ["scanning"],
  ["."],
];

/** The folders of ctl/ that are about the fleet. The other ones import none of them, but for the verbs. */
const FLEET_STEPS: readonly (readonly string[])[] = [
  ["fleet"],
  ["lists"],
  ["agents"],
  ["enroll"],
  ["explain"],
  ["guards"],
  ["plan"],
  ["rollout"],
  ["console"],
];

/** The folders of ctl/rollout/. */
const ROLLOUT_STEPS: readonly (readonly string[])[] = [
  ["keys"],
  ["history"],
  ["gates"],
  ["engine"],
  ["terminal"],
];

/** The folders of console/server/, and the files above them. The page stands beside them all: see refusedInBrowser(). */
const CONSOLE_STEPS: readonly (readonly string[])[] = [
  ["protocol"],
  ["http"],
  ["fleet", "host", "change", "store"],
  ["."],
];
const PAGE = "console/web/";
const PROTOCOL = "console/protocol/";

/** The store's folders that may know an option's schema; those below are given what they need. */
const STORE_FOLDERS_WITH_OPTIONS = ["discovery", "server", "proxy", "."];
/** These may use everything, and nothing may use them. */
const OUTSIDE = ["test", "bench", "deploy"];

/** Packages that only some folders may name. */
const PACKAGE_OWNERS: readonly { readonly packages: RegExp; readonly folders: readonly string[] }[] = [
  { packages: /^(?:kafkajs|@platformatic\/kafka)(?:\/|$)/, folders: ["logagent/outputs"] },
  { packages: /^@grpc\/grpc-js(?:\/|$)/, folders: ["store/server", "store/client"] },
  { packages: /^(?:@peculiar\/x509|reflect-metadata)$/, folders: ["store/tls"] },
  { packages: /^lmdb(?:\/|$)/, folders: ["store/backend"] },
  { packages: /^(?:preact|uplot)(?:\/|$)/, folders: ["console/web"] },
  { packages: /^tail(?:\/|$)/, folders: [] },
];

/** The folders and files that hold no I/O, timer, clock, chance or logger of their own. */
const PURE = [
  "base/patterns/glob.ts",
  "base/patterns/rotated-names.ts",
  "conf/fleet/",
  "conf/collect/list-checks.ts",
  "console/protocol/",
  "ctl/fleet/rollout/gates/gates.ts",
  "ctl/fleet/rollout/gates/step-or-roll-back.ts",
  "store/http2/connection.ts",
  "store/http2/frame-reader.ts",
  "store/http2/hpack-decoder.ts",
  "store/http2/sender.ts",
  "store/http2/watchdog.ts",
  "store/raft/",
  "store/membership/",
  "store/mvcc/",
  "store/lease/",
  "store/watch/",
  "store/apply/",
  "store/proxy/grpc/watch-broadcasts.ts",
  "store/proxy/gateway/choose-target.ts",
  "store/server/v2/core/",
  "store/backup/bolt-reader.ts",
  "store/backup/bolt-writer.ts",
  "store/backup/etcd-buckets.ts",
  "store/backup/etcd-log.ts",
  "store/backup/etcd-wal.ts",
  "store/backup/import-content.ts",
  "logagent/pipeline/framing/",
  "logagent/pipeline/container/",
  "logagent/pipeline/rules/",
  "logagent/inputs/file/lanes/",
  "logagent/cli/doctor/checks/",
  "logagent/inputs/syslog/wire/",
  "logagent/inputs/syslog/buffer/frame.ts",
  "logagent/runtime/diff.ts",
  "logagent/inputs/shared/message-rules.ts",
  "logagent/inputs/journal/export-parser.ts",
  "logagent/inputs/journal/gaps.ts",
  "logagent/inputs/journal/journal-filter.ts",
  "logagent/inputs/journal/position.ts",
  "logagent/control/identity/choose-identity.ts",
  "logagent/control/identity/machine.ts",
  "logagent/runtime/memory/read-budget.ts",
  "logagent/outputs/batching/retry-window.ts",
  "logagent/outputs/transactions/schedule.ts",
  "logagent/outputs/transactions/run-mark.ts",
  "logagent/outputs/batching/copy-bytes.ts",
  "logagent/outputs/kafka/records/record-batch.ts",
  "logagent/outputs/kafka/records/record-headers.ts",
];
const PURE_MODULES = ["node:buffer", "node:assert", "node:assert/strict"];
/** These files use only a pure part of a module: a hash, and the late loading of a pure library. */
const PURE_USES: Readonly<Record<string, string>> = {
  "store/membership/member-id.ts": "node:crypto",
  "conf/fleet/staging.ts": "node:crypto",
  "conf/fleet/merge-lists.ts": "node:util",
  "base/patterns/re2.ts": "node:module",
};
const IMPURE_PACKAGES =
  /^(?:node:|pino(?:$|[-/])|lmdb(?:$|\/)|@grpc\/|kafkajs$|@platformatic\/kafka$|p-queue$|tail$)/;
const IMPURE_CALLS: readonly { readonly what: string; readonly pattern: RegExp }[] = [
  // Calendar arithmetic on a given time reads no clock.
  {
    what: "Date",
    pattern: /(?<![.\w$]|new\s+)Date\s*(?:\.(?!UTC|parse)|\()|\bnew\s+Date\b(?!\s*\(\s*[^\s)])/g,
  },
  { what: "Math.random", pattern: /\bMath\s*\.\s*random\b/g },
  { what: "crypto", pattern: /(?<![.\w$])crypto\s*\./g },
  {
    what: "a timer",
    pattern:
      /(?<![.\w$])(?:setTimeout|setInterval|setImmediate|queueMicrotask)\b|\bAbortSignal\s*\.\s*timeout\b/g,
  },
  { what: "performance", pattern: /(?<![.\w$])performance\s*\./g },
  { what: "process", pattern: /(?<![.\w$])process\s*\./g },
  { what: "console", pattern: /(?<![.\w$])console\s*\./g },
  { what: "globalThis", pattern: /(?<![.\w$])globalThis\b/g },
];

/** A pure file that is to be looked at although a folder above it may hold I/O. */
export function isPure(file: string): boolean {
  return PURE.some((pure) => (pure.endsWith("/") ? file.startsWith(pure) : file === pure));
}

/** Every entry of the list of pure files; a name that exists no more makes a rule that holds nothing. */
export function pureEntries(): readonly string[] {
  return PURE;
}

/** Who may import whom. Returns a sentence per violation. */
export function importViolations(source: SourceText): string[] {
  const folder = place(source.path);
  if (OUTSIDE.includes(folder.top)) return [];
  return importsOf(source).flatMap((name) => {
    const file = name.startsWith(".") ? path.posix.join(path.posix.dirname(source.path), name) : undefined;
    const reason = source.path.startsWith(PAGE)
      ? refusedInBrowser(file ?? name)
      : file === undefined
        ? refusedPackage(source.path, name)
        : refused(folder, place(file));
    return reason === undefined ? [] : [`${source.path} imports ${name}: ${reason}`];
  });
}

/** What a pure file may not name. Returns a sentence per violation. */
export function purityViolations(source: SourceText): string[] {
  if (!isPure(source.path)) return [];
  const modules = importsOf(source)
    .filter((name) => isImpurePackage(source.path, name))
    .map((name) => `${source.path} is pure, and imports ${name}`);
  const calls = IMPURE_CALLS.filter(({ pattern }) => source.code.search(pattern) !== -1).map(
    ({ what }) => `${source.path} is pure, and uses ${what}`,
  );
  return [...modules, ...calls];
}

/**
 * What a pure file takes in by way of other files: I/O that one of them imports. Returns a sentence per violation, with the
 * way that leads there.
 */
export function hiddenImpurities(source: SourceText, all: ReadonlyMap<string, SourceText>): string[] {
  if (!isPure(source.path)) return [];
  const seen = new Set([source.path]);
  const ways: string[][] = [[source.path]];
  const found: string[] = [];
  for (let way = ways.shift(); way !== undefined; way = ways.shift()) {
    const from = way.at(-1) ?? "";
    const file = all.get(from);
    if (file === undefined) continue;
    for (const name of runtimeImportsOf(file)) {
      if (!name.startsWith(".")) {
        // Its own imports are told of by purityViolations().
        if (way.length > 1 && isImpurePackage(from, name))
          found.push(`${source.path} is pure, and imports ${name} by way of ${way.slice(1).join(" → ")}`);
        continue;
      }
      const next = path.posix.join(path.posix.dirname(from), name);
      if (!seen.has(next)) ways.push([...way, next]);
      seen.add(next);
    }
  }
  return found;
}

function isImpurePackage(file: string, name: string): boolean {
  if (PURE_USES[file] === name) return false;
  return IMPURE_PACKAGES.test(name) && !PURE_MODULES.includes(name);
}

interface Place {
  /** The folder in the root: `store`, `base`, … */
  readonly top: string;
  /** The folder below that; "." for a file that lies in the top folder itself. */
  readonly inner: string;
  /** The folder below that, or ".". */
  readonly innermost: string;
}

function place(file: string): Place {
  const [top = "", second = "", third = "", fourth] = file.split("/");
  return { top, inner: third === "" ? "." : second, innermost: fourth === undefined ? "." : third };
}

function refused(from: Place, to: Place): string | undefined {
  if (OUTSIDE.includes(to.top)) return `nothing imports ${to.top}/`;
  if (from.top === to.top) return refusedWithin(from, to);
  if (to.top === "base") return undefined;
  switch (from.top) {
    case "base":
      return "base/ imports nothing else";
    case "conf":
      return "conf/ imports only base/";
    case "store":
      return refusedFromStore(from, to);
    case "logagent":
      if (to.top === "conf" || isStore(to, "client")) return undefined;
      return "logagent/ reaches the store only by store/client, and ctl/ not at all";
    case "ctl":
      if (to.top === "conf" || ["client", "proto", "backup"].some((inner) => isStore(to, inner)))
        return undefined;
      return "ctl/ imports base/, conf/, store/client/, store/proto/ and store/backup/";
    default:
      return `${from.top}/ is no folder that has a place among the layers`;
  }
}

/** `name`: a path from the root, or a package. The page's own type check finds a file of base/ that needs Node. */
function refusedInBrowser(name: string): string | undefined {
  const isAllowed =
    [PAGE, PROTOCOL, "base/"].some((folder) => name.startsWith(folder)) ||
    /^(?:preact|uplot)(?:\/|$)/.test(name);
  return isAllowed ? undefined : "the page imports only protocol/, base/, Preact and uPlot";
}

function refusedFromStore(from: Place, to: Place): string | undefined {
  if (to.top !== "conf") return "store/ imports neither the agent nor ctl/";
  if (from.inner === "client" || STORE_FOLDERS_WITH_OPTIONS.includes(from.inner)) return undefined;
  return `store/${from.inner}/ is given its options, it does not read conf/`;
}

function refusedWithin(from: Place, to: Place): string | undefined {
  if (from.inner === to.inner) {
    if (from.inner === "source") return upwardInside(SOURCE_STEPS, from, to);
    if (from.inner === "console") return upwardInside(CONSOLE_STEPS, from, to);
    return from.inner === "rollout" ? upwardInside(ROLLOUT_STEPS, from, to) : undefined;
  }
  if (from.top === "store") {
    if (from.inner === "client")
      return to.inner === "proto" ? undefined : "store/client/ imports base, proto and conf only";
    if (to.inner === "client")
      return ["discovery", "proxy"].includes(from.inner) ? undefined : "the store does not import its client";
    return upward(STORE_STEPS, from, to);
  }
  if (from.top === "logagent") return upward(AGENT_STEPS, from, to);
  const isToFleet = from.top === "ctl" && FLEET_STEPS.flat().includes(to.inner);
  return isToFleet && from.inner !== "commands" ? upward(FLEET_STEPS, from, to) : undefined;
}

function upward(steps: readonly (readonly string[])[], from: Place, to: Place): string | undefined {
  const step = (folder: string): number => steps.findIndex((names) => names.includes(folder));
  for (const { top, inner } of [from, to]) {
    if (step(inner) === -1) return `${top}/${inner}/ has no place in the order of folders`;
  }
  if (step(to.inner) <= step(from.inner)) return undefined;
  return `${to.inner === "." ? "the top" : `${to.inner}/`} stands above ${from.inner}/`;
}

function upwardInside(steps: readonly (readonly string[])[], from: Place, to: Place): string | undefined {
  const inside = ({ top, inner, innermost }: Place) => ({
    top: `${top}/${inner}`,
    inner: innermost,
    innermost: ".",
  });
  return from.innermost === to.innermost ? undefined : upward(steps, inside(from), inside(to));
}

function isStore(to: Place, inner: string): boolean {
  return to.top === "store" && to.inner === inner;
}

function refusedPackage(file: string, name: string): string | undefined {
  const owned = PACKAGE_OWNERS.find(({ packages }) => packages.test(name));
  if (owned === undefined || owned.folders.some((folder) => file.startsWith(`${folder}/`))) return undefined;
  return owned.folders.length === 0
    ? "only test/, bench/ and deploy/ use it"
    : `only ${owned.folders.join(", ")} may`;
}
