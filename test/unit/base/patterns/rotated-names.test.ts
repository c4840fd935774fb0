import assert from "node:assert/strict";
import { suite, test } from "node:test";
import {
  compareSuffixes,
  parseRotatedName,
  wildcardsOfActiveName,
} from "../../../../base/patterns/rotated-names.ts";

suite("parseRotatedName()", () => {
  const cases: readonly (readonly [string, readonly string[]])[] = [
    ["app.log.1", ["app.log"]],
    ["app.log-20261121", ["app.log"]],
    ["app.log.1.gz", ["app.log"]],
    ["app.log-20261121.zst", ["app.log"]],
    ["app.log.old", ["app.log"]],
    ["app-1.log", ["app.log"]],
    ["app.1.log.gz", ["app.log"]],
    ["app-2026-11-21.log", ["app-2026-11.log", "app-2026.log", "app.log"]],
    [
      "app.log.2026-11-21-10.3",
      ["app.log.2026-11-21-10", "app.log.2026-11-21", "app.log.2026-11", "app.log.2026", "app.log"],
    ],
    ["app.log", []],
    ["app.log.gz", []],
    ["app.log.bak", []],
    ["1.log", []],
    ["app.1b.log", []],
    ["app", []],
  ];
  for (const [name, expected] of cases) {
    test(`${name}: ${expected.join(", ") || "none"}`, () => {
      assert.deepEqual(
        parseRotatedName(`/var/log/${name}`).map(({ original }) => original),
        expected,
      );
    });
  }
});

suite("parseRotatedName() derives the live file name from the rotation scheme of", () => {
  for (const [program, live, generation] of [
    ["logrotate, hourly dates", "nginx.log", "nginx.log-2026121811"],
    ["the kubelet", "0.log", "0.log.20261218-110000"],
    ["lumberjack", "api.log", "api-2026-12-18T11-00-00.000.log"],
    ["mongod", "mongod.log", "mongod.log.2026-12-18T11-00-00"],
    ["Python's TimedRotatingFileHandler", "job.log", "job.log.2026-12-18_11-00"],
    ["loguru", "py.log", "py.2026-12-18_11-00-00_194395.log"],
    ["GlassFish", "server.log", "server.log_2026-12-18T11-00-00"],
    ["log4j2", "feed.log", "feed_2.log"],
    ["logback", "web.log", "web.2026-12-18.1.log.gz"],
    ["logback, a number behind the name", "foo.log", "foo1.log"],
    ["log4net", "net.txt", "net.txt20261218-11"],
    ["a date right behind the name", "node.log", "node.log2026-12-18"],
    ["a number right behind the name", "Admin.log", "Admin.log00001"],
    ["rotating-file-stream", "app.log", "20261219-2307-02-app.log"],
    ["svlogd", "current", "@400000006a44c8fa1d2b3c4d.s"],
  ] as const) {
    test(`${program}: ${generation}`, () => {
      assert.ok(parseRotatedName(generation).some(({ original }) => original === live));
    });
  }

  for (const [program, live, generation] of [
    ["java.util.logging", "app.0.log", "app.2.log"],
    ["java.util.logging, with a count", "app.log.0", "app.log.2"],
    ["flexi_logger", "svc_rCURRENT.log", "svc_r00001.log"],
  ] as const) {
    test(`${program}, whose live file name also has a marker: ${generation}`, () => {
      const wildcards = wildcardsOfActiveName(live);
      assert.ok(parseRotatedName(generation).some(({ wildcard }) => wildcards.includes(wildcard)));
    });
  }
});

suite("compareSuffixes()", () => {
  for (const [older, younger] of [
    ["2", "1"],
    ["10", "9"],
    ["20261120", "20261121"],
    ["2026-11-20", "2026-11-21"],
    ["2026-11-21-10.3", "2026-11-21-10.12"],
    ["1795260375", "1795260376"],
    ["2026-11-21", "2026-11-21.1"],
  ] as const) {
    test(`${older} is older than ${younger}`, () => {
      assert.ok(compareSuffixes(older, younger) < 0);
      assert.ok(compareSuffixes(younger, older) > 0);
      assert.equal(compareSuffixes(older, older), 0);
    });
  }
});
