// The conventions that the linters of `npm run check` cannot check.
import assert from "node:assert/strict";
import { existsSync, globSync, readFileSync } from "node:fs";
import path from "node:path";
import { test } from "node:test";
import { root } from "../../../scripts/build/dependency-cache.js";
import { SUITES } from "../../suites.ts";

const FOLDERS =
  "base conf store kafka logagent ctl console scripts test bench deploy docs examples schemas".split(" ");
const filesEndingIn = (endings: string) =>
  globSync([`*.@(${endings})`, `{${FOLDERS.join(",")}}/**/*.@(${endings})`], {
    cwd: root,
    exclude: ["**/node_modules/**", "store/proto/gen/**"],
  });
const read = (file: string) => readFileSync(path.join(root, file), "utf8");

test("every path that a document names exists", () => {
  const documents = filesEndingIn("md");
  assert.ok(documents.includes("README.md") && documents.includes("docs/architecture.md"));
  const missing = documents.flatMap((file) =>
    pathsIn(file, read(file))
      .filter((name) => !existsSync(path.join(root, name)))
      .map((name) => `${file}: ${name}`),
  );
  assert.deepEqual(missing, []);
});

test("pathsIn() finds links, code spans and folder listings", () => {
  const text = [
    "See [the WAL](../store/a.ts#L10), [the net](https://a.b/c) and `logagent/b.ts:12`.",
    "`/logagent/<ip>/status`, `go.etcd.io/x`, `test/**/*.test.ts`, `docs/adr/`, `logagent/<ip>`",
    "base/       shared code",
  ].join("\n");
  assert.deepEqual(pathsIn("docs/a.md", text), [
    "store/a.ts",
    "logagent/b.ts",
    "test/",
    "docs/adr/",
    "base/",
  ]);
});

test("no documented command fetches a package with one of our programs' names from npm", () => {
  const fetches =
    /\b(?:npx|npm (?:exec|install|i)) (?:(?!--no-install)-\S+ )*log(?:agent|store|ctl)(?![\w/-])/;
  assert.deepEqual(
    filesEndingIn("md").filter((file) => fetches.test(read(file))),
    [],
  );
});

test("no file marks unfinished work", () => {
  const marked = filesEndingIn("ts|tsx|js|md").filter((file) => /\b(?:TO[D]O|FIX[M]E)\b/.test(read(file)));
  assert.deepEqual(marked, []);
});

test("every test file is in a suite", () => {
  const isStray = (file: string) => !Object.keys(SUITES).some((name) => file.startsWith(`test/${name}/`));
  assert.deepEqual(filesEndingIn("test.ts").filter(isStray), []);
});

test("no test is skipped", () => {
  const skips = /\b(?:t|test|suite)\.(?:skip|todo)\(|[{,]\s*(?:skip|todo):\s*[^\s(]/;
  assert.deepEqual(
    filesEndingIn("ts").filter((file) => file.startsWith("test/") && skips.test(read(file))),
    [],
  );
});

test("no interface has the prefix I", () => {
  assert.deepEqual(
    filesEndingIn("ts|tsx").filter((file) => /\binterface I[A-Z][a-z]/.test(read(file))),
    [],
  );
});

test("folder names are kebab-case, and no file has a name like utils.ts", () => {
  const isBad = (file: string) =>
    /[^a-z0-9/.-]/.test(path.dirname(file)) ||
    /^(?:utils?|helpers?|misc|common|stuff)\./.test(path.basename(file));
  assert.deepEqual(filesEndingIn("ts|tsx|js").filter(isBad), []);
});

/** The paths in a Markdown file, relative to the root, without line number or anchor, and up to the first wildcard. */
function pathsIn(file: string, text: string): string[] {
  const links = (text.match(/(?<=\]\()[^)\s]+/g) ?? [])
    .filter((target) => !/^[a-z]+:|^#/.test(target))
    .map((target) => path.join(path.dirname(file), target));
  const names = (text.match(/(?<=`)[^`\s]+(?=`)|^[a-z.]+\/(?=\s{2,}\S)/gm) ?? []).filter(
    (name) => [...FOLDERS, ".ci"].some((top) => name.startsWith(`${top}/`)) && !/[<>$%{}]/.test(name),
  );
  return [...links, ...names].map((name) =>
    name.replace(/#.*|:\d+(?:-\d+)?$/, "").replace(/[^/]*(?:[*…]|\.\.\.).*/, ""),
  );
}
