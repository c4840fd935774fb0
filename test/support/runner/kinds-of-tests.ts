import path from "node:path";

/** Reads a file of the project; its path is from the root, with forward slashes. */
export type ReadFile = (file: string) => string;

/** Fetches and builds the real Kafka, etcd and logrotate. */
const PARTS = "test/support/deps/programs.js";
const KAFKA = "test/support/kafka.ts";
const PROCESS = "test/support/process.ts";
/** What a test may take from PROCESS and still start no program. */
const NO_PROGRAM = ["eventually", "temporaryFolder", "freePort"];
/** A database file, and the network. */
const SLOW_PACKAGES = /^(?:lmdb|@grpc\/grpc-js|node:net)$/;
/** A test that takes one of these plays through hundreds of random cases. */
const CHANCE = ["fast-check", "base/random.ts"];
/**
 * Thousands of random lives, and the whole product at work: the tests that take long. They come first, so that none is left
 * alone at the end while the other cores have nothing to do.
 */
const LONG = [
  "test/simulation/raft/",
  "test/simulation/file-input/",
  "test/simulation/fleet/",
  "test/e2e/",
  "test/packaging/npm/",
  "test/compat/etcd/",
  "test/packaging/deploy/",
];

/** The long ones first, then those that start programs, then the rest. */
export function longestFirst(files: readonly string[], read: ReadFile): string[] {
  const startsPrograms = programStarters(read);
  const rank = (file: string): number => {
    const folder = LONG.findIndex((name) => file.startsWith(name));
    if (folder !== -1) return folder;
    return startsPrograms(file) ? LONG.length : LONG.length + 1;
  };
  return files
    .map((file) => ({ file, rank: rank(file) }))
    .sort((a, b) => a.rank - b.rank || (a.file < b.file ? -1 : 1))
    .map(({ file }) => file);
}

/** Whether a test may use the broker that all files of a run share. */
export function brokerUsers(read: ReadFile): (file: string) => boolean {
  return reaching(
    read,
    ({ name }) => name === KAFKA,
    (name) => name.startsWith("test/"),
  );
}

/** Whether a test, or a file that it imports, starts a program or asks for a part that has to be fetched. */
export function programStarters(read: ReadFile): (file: string) => boolean {
  return reaching(
    read,
    ({ name, words }, from) =>
      name === PARTS ||
      (name === "node:child_process" && from.startsWith("test/")) ||
      (name === PROCESS && words.some((word) => !NO_PROGRAM.includes(word))),
    (name) => name !== PROCESS && /^(?:test|deploy)\//.test(name),
  );
}

/**
 * The tests for each change: they look at one part of the source each, and need no program, no part that is fetched, no database
 * and no network. Those that play through random cases are left out as well.
 */
export function quickTests(files: readonly string[], read: ReadFile): string[] {
  const startsPrograms = programStarters(read);
  const isSlow = reaching(
    read,
    ({ name }) => SLOW_PACKAGES.test(name),
    (name) => name !== PROCESS,
  );
  const isRandom = (file: string) => importsOf(file, read(file)).some(({ name }) => CHANCE.includes(name));
  return files.filter(
    (file) =>
      !LONG.some((folder) => file.startsWith(folder)) &&
      !startsPrograms(file) &&
      !isSlow(file) &&
      !isRandom(file),
  );
}

interface Import {
  /** A package, or a file from the root. */
  readonly name: string;
  /** The names it takes from there, without types. */
  readonly words: readonly string[];
}

/** Whether a file has such an import, or imports a file that has one; only files that `isFollowed` admits are looked into. */
function reaching(
  read: ReadFile,
  isWanted: (found: Import, from: string) => boolean,
  isFollowed: (file: string) => boolean,
): (file: string) => boolean {
  const direct = new Map<string, { readonly isFound: boolean; readonly next: readonly string[] }>();
  const look = (file: string) => {
    const known = direct.get(file);
    if (known !== undefined) return known;
    const imports = importsOf(file, read(file));
    const next = imports.map(({ name }) => name).filter((name) => /\.[jt]s$/.test(name) && isFollowed(name));
    const looked = { isFound: imports.some((found) => isWanted(found, file)), next };
    direct.set(file, looked);
    return looked;
  };
  return (file) => {
    const files = new Set([file]);
    // A set goes on over what is added meanwhile.
    for (const one of files) {
      const { isFound, next } = look(one);
      if (isFound) return true;
      for (const name of next) files.add(name);
    }
    return false;
  };
}

function importsOf(file: string, text: string): Import[] {
  const statements = text.matchAll(
    /^(?:import|export)\s+(?!type\b)(?:\{([^}]*)\}|[^"'{;]*)\s*(?:from\s*)?["']([^"']+)["']/gm,
  );
  return [...statements].map(([, words = "", name = ""]) => ({
    name: name.startsWith(".") ? path.posix.join(path.posix.dirname(file), name) : name,
    words: words
      .split(",")
      .map((word) => word.trim())
      .filter((word) => word !== "" && !word.startsWith("type ")),
  }));
}
