import path from "node:path";

/** In the title of a test or a suite, this keeps it out of `npm test`. */
const SLOW = /\[slow\]/;

/** `quick` is what `npm test` runs, and `rest` is every other test. */
export type Scope = "all" | "quick" | "rest";

/** Test files that share a line of the report. */
export interface Group {
  readonly title: string;
  readonly files: readonly string[];
}

/** One call of node:test's `run()`, which applies the same title filter to all of its files. */
export interface Pass {
  readonly groups: readonly Group[];
  readonly filter: { readonly testSkipPatterns?: RegExp; readonly testNamePatterns?: RegExp };
}

interface SuiteFiles {
  readonly name: string;
  readonly files: readonly string[];
  readonly quick?: readonly string[];
}

/** `quick` and `rest` use the same two conditions, so each test is in exactly one of them. */
export function planPasses(suites: readonly SuiteFiles[], scope: Scope): Pass[] {
  const groups = (keep: (suite: SuiteFiles, file: string) => boolean, suffix = ""): Group[] =>
    suites
      .map((suite) => ({
        title: suite.name + suffix,
        files: suite.files.filter((file) => keep(suite, file)),
      }))
      .filter(({ files }) => files.length > 0);
  const passes: Record<Scope, Pass[]> = {
    all: [{ groups: groups(() => true), filter: {} }],
    quick: [{ groups: groups(isQuickFile), filter: { testSkipPatterns: SLOW } }],
    rest: [
      { groups: groups(isQuickFile, " [slow]"), filter: { testNamePatterns: SLOW } },
      { groups: groups((suite, file) => !isQuickFile(suite, file)), filter: {} },
    ],
  };
  return passes[scope].filter((pass) => pass.groups.length > 0);
}

function isQuickFile({ name, quick = [] }: SuiteFiles, file: string): boolean {
  return quick.some((glob) => path.matchesGlob(file, `test/${name}/${glob}.test.ts`));
}
