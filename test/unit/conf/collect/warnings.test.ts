import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { pathsAmongPatterns } from "../../../../conf/collect/inputs/file.ts";
import { parseCollectConfig } from "../../../../conf/collect/parse-config.ts";
import {
  allowWarnings,
  foreignNotation,
  needlessVariable,
  pathWarnings,
} from "../../../../conf/collect/warnings.ts";

test("pathsAmongPatterns() detects file paths in line filters", () => {
  const entry = {
    path: "/var/log/*.log",
    include: ["/var/log/app.log", "GET /var"],
    exclude: ["/var/log/debug.log"],
  };
  assert.deepEqual(pathsAmongPatterns(entry), [
    'field "exclude" filters records by their content, but "/var/log/debug.log" looks like a file path: use "excludePaths" to skip files',
    'field "include" filters records by their content, but "/var/log/app.log" looks like a file path: use "path" to select files',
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
      '"[shop]" in the path is a character class, which matches a single character; for literal brackets, write ' +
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
      'Option allow has "/srv/App [1]/**": "[1]" in the path is a character class, which matches a single character; ' +
        'for literal brackets, write "/srv/App \\\\[1]/**"',
    ]);
  });
});

suite("foreignNotation()", () => {
  for (const [problem, ...paths] of [
    [
      /looks like several/,
      ...["/a/*.log,/b/*.log", "/a.log /b.log", "/a.log; /b.log", "/a.log:/b.log", "/a.log - /b.log"],
    ],
    [
      /variables are written like \$\{hostname\}/,
      ...["/log/$HOSTNAME/a.log", "/log/{{ host }}/a.log", "/log/%{host}.log", "/log/$(hostname)/a.log"],
      ...["/log/{hostname}/a.log", "/log/*.{log}"],
    ],
    [/use \* to match a date/, "/log/app-%Y-%m-%d.log", "/log/%Y%m%d/*"],
    [/is regular expression syntax/, "/log/.*\\.log", "/log/(a|b).log", "/log/@(a|b).log", "/log/*.log$"],
    [/invisible character/, "/log/\u200ba.log", "/log/a.log\ufeff/b"],
  ] as const) {
    for (const path of paths) {
      test(`detects ${path}`, () => assert.match(foreignNotation(path) ?? "", problem));
    }
  }

  for (const path of [
    "/log/$".concat("{hostname}/a.log"),
    "/srv/My App, Ltd/a b.log",
    "/log/{a,b}/*.log",
    "/log/.*",
    "/log/Main$Worker.log",
    "/log/a%20b%dd.log",
    "/log/\\{a}/\\[b].log",
    "/log/a (1).log",
    "/log/10:00:00.log",
  ]) {
    test(`accepts ${path}`, () => assert.equal(foreignNotation(path), undefined));
  }
});

test("needlessVariable() detects variable syntax where variables are not supported", () => {
  for (const name of ["$HOME", "$".concat("{HOME}"), "$(pwd)"]) {
    const warning = `${JSON.stringify(name)} in the path is not expanded: variables are supported in paths only in the collect config`;
    assert.equal(needlessVariable(`/srv/${name}/data`), warning);
  }
  assert.equal(needlessVariable("/srv/data"), undefined);
});

const warningsOf = (fields: object) =>
  parseCollectConfig(Buffer.from(JSON.stringify([{ path: "/a", topic: "t", ...fields }]))).warnings.map(
    (warning) => warning.replace('entry 1 ("/a"): ', ""),
  );

suite("parseCollectConfig() warns about ineffective line rules:", () => {
  test("a pattern with the slashes and flags of other languages", () => {
    assert.deepEqual(warningsOf({ redact: [{ pattern: "/password=\\S+/gi" }] }), [
      'field "redact" has "/password=\\\\S+/gi", whose slashes and flags are matched literally: write "(?i)password=\\\\S+"',
    ]);
    assert.deepEqual(warningsOf({ exclude: ["/debug/g"] }), [
      'field "exclude" has "/debug/g", whose slashes and flags are matched literally: write "debug"',
    ]);
    assert.deepEqual(warningsOf({ exclude: ["/health/", "GET /api/v1/status"] }), []);
  });

  test("a replacement that refers to capture groups", () => {
    assert.deepEqual(warningsOf({ redact: [{ pattern: "(user)=x", replacement: "$1=***" }] }), [
      'field "redact" has the replacement "$1=***", which is inserted literally: group references are not supported',
    ]);
    assert.deepEqual(warningsOf({ redact: [{ pattern: "x", replacement: "$" }] }), []);
  });

  test("a key that names a field in another tool's syntax", () => {
    for (const name of ["$.user", '"user"', "<user>", ".user"]) {
      assert.deepEqual(warningsOf({ key: `field:${name}` }), [
        `field "key" refers to a field literally named ${JSON.stringify(name)}, expected a plain name, as in "field:user"`,
      ]);
    }
    for (const name of ["user", "user.id", "@timestamp", "k8s/pod"]) {
      assert.deepEqual(warningsOf({ key: `field:${name}` }), []);
    }
  });
});

test("parseCollectConfig() suggests the object form of a string, and our term for another tool's", () => {
  for (const [fields, hint] of [
    [{ multiline: "java" }, 'write {"preset":"java"}'],
    [{ multiline: "^\\d" }, 'write {"start":"^\\\\d"}'],
    [{ redact: ["password=\\S+"] }, 'write {"pattern":"password=\\\\S+"}'],
    [{ multiline: { preset: "csharp" } }, 'write "dotnet"'],
    [{ container: "containerd" }, 'write "cri"'],
    [{ from: "tail" }, 'write "end"'],
  ] as const) {
    assert.throws(
      () => warningsOf(fields),
      (error: Error) => error.message.endsWith(hint) || assert.fail(error.message),
    );
  }
});
