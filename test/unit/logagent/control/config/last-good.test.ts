import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import path from "node:path";
import { suite, test } from "node:test";
import { nodeDisk } from "../../../../../base/fs/node-disk.ts";
import { parseLists } from "../../../../../conf/collect/parse-config.ts";
import { hostLists } from "../../../../../conf/fleet/host-lists.ts";
import { hostKeys } from "../../../../../conf/fleet/keys.ts";
import { lastGoodFile, lastGoodOf, savedSources } from "../../../../../logagent/control/config/last-good.ts";
import { temporaryFolder } from "../../../../support/process.ts";

suite("lastGoodFile()", () => {
  const file = path.join(temporaryFolder("last-good"), "last-good.json");
  const lastGood = lastGoodFile(nodeDisk, file);

  test("read() returns undefined if there is no file", async () =>
    assert.equal(await lastGood.read(), undefined));

  test("read() returns what write() stored", async () => {
    for (const value of ["[]", '[{"path":"/ä","topic":"t"}]']) {
      await lastGood.write({ key: "/k", revision: 12, value });
      assert.deepEqual(await lastGood.read(), { key: "/k", revision: 12, value });
    }
  });

  for (const [what, content, reason, code] of [
    ["of a newer version", '{"version":2}', "format version 2, expected 1 or less", "EVERSION"],
    ["that is cut short", '{"version":1,"key"', "Expected ':' after property name", "EDAMAGED"],
    ["with other fields", '{"version":1}', "", "EDAMAGED"],
    ["without a version", "[]", "format version undefined, expected 1", "EDAMAGED"],
  ] as const) {
    test(`read() rejects a file ${what}`, async () => {
      await writeFile(file, content);
      await assert.rejects(lastGood.read(), (error: Error & { code?: string }) => {
        assert.equal(error.code, code);
        assert.ok(error.message.startsWith(`Cannot use ${file}: ${reason}`), error.message);
        return true;
      });
    });
  }
});

suite("lastGoodOf()", () => {
  const keys = hostKeys("/p", "a");
  const savedOf = (value: string) => {
    const stored = new Map([[keys.list, { value: Buffer.from(value), modRevision: 3 }]]);
    const lists = hostLists({ ip: "a", keys, groups: [] }, stored);
    return lastGoodOf({ key: keys.list, revision: 3 }, lists, parseLists(lists.lists).merged);
  };

  test("stores a host's only list verbatim", () => {
    const value = '[ {"path": "/a", "topic": "t"} ]';
    assert.deepEqual(savedOf(value), { key: keys.list, revision: 3, value });
  });

  test("stores journal and syslog entries only in fields that an older agent ignores", () => {
    const files = '[{"path":"/a","topic":"t"}]';
    const value = `[{"journal":{},"topic":"j"},${files.slice(1, -1)},{"syslog":{"listen":"udp://[::]:514"},"off":true}]`;
    const saved = savedOf(value);
    assert.deepEqual([saved.value, saved.sources?.[0]?.value], [files, files]);
    assert.deepEqual(savedSources(saved), [{ key: keys.list, revision: 3, value, isStaged: false }]);
  });

  test("has no `off` in the list that an older agent reads", () => {
    for (const value of [
      '[{"path":"/a","topic":"t","off":false}]',
      '[{"path":"/a","topic":"t"},{"path":"/b","off":true}]',
    ]) {
      assert.equal(savedOf(value).value, '[{"path":"/a","topic":"t"}]');
      assert.deepEqual(savedOf(value).sources, [{ key: keys.list, revision: 3, value, isStaged: false }]);
    }
  });
});
