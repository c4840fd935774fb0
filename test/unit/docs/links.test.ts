import assert from "node:assert/strict";
import { existsSync, globSync, readFileSync } from "node:fs";
import path from "node:path";
import { test } from "node:test";
import { root } from "../../../scripts/build/dependency-cache.js";
import { manualFiles } from "../../../scripts/package/document-files.ts";

const SOURCES = "base,conf,console,ctl,deploy,kafka,logagent,scripts,store";
const read = (file: string) => readFileSync(path.join(root, file), "utf8");
const find = (...globs: string[]) => globSync(globs, { cwd: root, exclude: ["**/node_modules/**"] });

test("every link between documents leads to a page and its heading", () => {
  const documents = find("*.md", `{${SOURCES},bench,docs,examples,test}/**/*.md`);
  const links = documents.flatMap((file) => linksIn(file, read(file)).map((link) => ({ file, link })));
  assert.ok(links.length > 100, `${links.length} links`);
  assert.deepEqual(
    links.filter(({ link }) => !isInRepository(link)),
    [],
  );
});

test("every page that the code, an alert or a dashboard names exists, with its heading", () => {
  const links = find(`{${SOURCES}}/**/*.{ts,tsx,js,json,yml,yaml,txt,service}`).flatMap(
    (file) => read(file).match(/(?<![\w/])docs\/[\w/-]+\.md(?:#[\w-]+)?/g) ?? [],
  );
  assert.ok(links.length > 20, `${links.length} links`);
  assert.deepEqual(
    links.filter((link) => !isInRepository(link)),
    [],
  );
});

test("the index lists every page of the manual", () => {
  const listed = new Set(["docs/README.md", ...linksIn("docs/README.md", read("docs/README.md"))]);
  assert.deepEqual(
    find("docs/**/*.md").filter((page) => !listed.has(page)),
    [],
  );
});

test("every link that a release has printed leads to a section of the packaged manual", () => {
  const files = manualFiles({ name: "logagent" });
  assert.equal(new Set(files.map((file) => file.path)).size, files.length, "a moved page still exists");
  const packaged = (page: string) =>
    files.find((file) => file.path === `/usr/share/doc/logagent/${page}`)?.content?.toString();

  for (const link of read("test/unit/docs/released-links.txt").trim().split("\n")) {
    const section = findSection(link, packaged) ?? assert.fail(`${link} is gone: see docs/moved.md`);
    if (isInRepository(link)) continue;
    const [target = ""] = linksIn(link, section);
    assert.ok(isInRepository(target) && findSection(target, packaged), `${link} forwards to "${target}"`);
  }
});

/** The links to Markdown files, relative to the repository. */
function linksIn(file: string, text: string): string[] {
  return [...text.matchAll(/\]\((?!\))([\w./-]+\.md)?(#[^)]+)?\)/g)].map(
    ([, page, anchor = ""]) => (page === undefined ? file : path.join(path.dirname(file), page)) + anchor,
  );
}

function isInRepository(link: string): boolean {
  return (
    findSection(link, (page) => (existsSync(path.join(root, page)) ? read(page) : undefined)) !== undefined
  );
}

/** The text that a link leads to. Anchors are derived from headings as on GitHub. */
function findSection(link: string, readPage: (page: string) => string | undefined): string | undefined {
  const [page = "", anchor] = link.split("#");
  const text = readPage(page);
  if (anchor === undefined) return text;
  const sections = text?.replace(/^```.*?^```/gms, "").split(/^#+ /m);
  return sections?.find((section) => {
    const [heading = ""] = section.split("\n", 1);
    return (
      heading
        .toLowerCase()
        .replace(/[^\w -]/g, "")
        .replaceAll(" ", "-") === anchor
    );
  });
}
