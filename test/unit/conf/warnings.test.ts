import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { pathsAmongPatterns } from "../../../conf/collect/inputs/file.ts";
import { allowWarnings, pathWarnings } from "../../../conf/collect/warnings.ts";

test("pathsAmongPatterns() detects file paths in line filters", () => {
  const entry = {
    path: "/var/log/*.log",
    include: ["/var/log/app.log", "GET /var"],
    exclude: ["/var/log/debug.log"],
  };
  assert.deepEqual(pathsAmongPatterns(entry), [
    'field "exclude" is about the text of records, and "/var/log/debug.log" looks like a file: files are left out by "excludePaths"',
    'field "include" is about the text of records, and "/var/log/app.log" looks like a file: files are named by "path"',
  ]);
});

suite("pathWarnings()", () => {
  for (const [path, ...notes] of [
    ["/log/a.log "],
    ["/log/a.log\t"],
    ["/log/[shop][sql server].log"],
    ["/log/[order]/*.log"],
    ["/log/App [1]/*.log"],
  ] as const) {
    test(`warns about ${JSON.stringify(path)}`, () => {
      assert.equal(pathWarnings(path).length, 1, notes.join());
    });
  }

  test("shows how to escape brackets in JSON", () => {
    assert.deepEqual(pathWarnings("/log/[shop][sql server].log"), [
      '"[shop]" in the path stands for one of these characters; for a name with brackets in it write ' +
        '"/log/\\\\[shop]\\\\[sql server].log"',
    ]);
  });

  test("leaves correctly escaped brackets unchanged", () => {
    assert.match(pathWarnings("/\\[a]/[shop].log").join(), /write "\/\\\\\[a\]\/\\\\\[shop\]\.log"$/);
  });

  for (const path of [
    "/log/a b.log",
    "/log/[Ee]rror.log",
    "/log/app-[0-9][0-9].log",
    "/log/[a-z]*.log",
    "/log/[abc].log",
    "/log/[!drop].log",
    "/log/\\[shop].log",
  ]) {
    test(`accepts ${path}`, () => assert.deepEqual(pathWarnings(path), []));
  }
});

suite("allowWarnings()", () => {
  test("shows how to allow a folder with brackets in its name", () => {
    assert.deepEqual(allowWarnings({ allow: ["/var/log/**", "/srv/App [1]/**", "/srv/App \\[2]/**"] }), [
      'Option allow has "/srv/App [1]/**": "[1]" in the path stands for one of these characters; ' +
        'for a name with brackets in it write "/srv/App \\\\[1]/**"',
    ]);
  });
});
