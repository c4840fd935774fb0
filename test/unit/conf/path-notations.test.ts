import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { foreignNotation, needlessVariable } from "../../../conf/collect/warnings.ts";

suite("foreignNotation()", () => {
  for (const [problem, ...paths] of [
    [
      /looks like several/,
      ...["/a/*.log,/b/*.log", "/a.log /b.log", "/a.log; /b.log", "/a.log:/b.log", "/a.log - /b.log"],
    ],
    [
      /write a variable as \$\{hostname\}/,
      ...["/log/$HOSTNAME/a.log", "/log/{{ host }}/a.log", "/log/%{host}.log", "/log/$(hostname)/a.log"],
      ...["/log/{hostname}/a.log", "/log/*.{log}"],
    ],
    [/write \* for a date/, "/log/app-%Y-%m-%d.log", "/log/%Y%m%d/*"],
    [/belongs to a regular expression/, "/log/.*\\.log", "/log/(a|b).log", "/log/@(a|b).log", "/log/*.log$"],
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
    const warning = `${JSON.stringify(name)} in the path is plain text: only a collect config has variables`;
    assert.equal(needlessVariable(`/srv/${name}/data`), warning);
  }
  assert.equal(needlessVariable("/srv/data"), undefined);
});
