import assert from "node:assert/strict";
import { test } from "node:test";
import { listChecks } from "../../../../conf/collect/list-checks.ts";
import { CollectConfigError, parseCollectConfig } from "../../../../conf/collect/parse-config.ts";

function issuesOf(...entries: readonly object[]) {
  const checks = listChecks({ allow: ["/var/log/**"], variables: new Map() });
  try {
    parseCollectConfig(Buffer.from(JSON.stringify(entries)), { checks });
  } catch (error) {
    if (error instanceof CollectConfigError) return error.issues;
  }
  return assert.fail("the config is not refused");
}

const keysOf = (...entries: readonly object[]) => issuesOf(...entries).map(({ key }) => key);
const entry = (name: string, more = {}) => ({ path: `/var/log/${name}`, topic: "t", ...more });

test("the key of an issue does not depend on the entry's position", () => {
  const broken = [entry("a", { from: "yesterday" }), entry("b"), entry("b")];
  assert.equal(keysOf(...broken).length, 2);
  assert.deepEqual(keysOf(entry("new"), ...broken), keysOf(...broken));
});

test("the key of an issue differs between entries and between issues", () => {
  const [key] = keysOf(entry("a", { from: "yesterday" }));
  assert.notEqual(keysOf(entry("b", { from: "yesterday" }))[0], key);
  assert.notEqual(keysOf(entry("a", { format: "xml" }))[0], key);
});

test("only a path outside allow is marked as such", () => {
  assert.equal(issuesOf({ path: "/etc/passwd", topic: "t" })[0]?.isOutsideAllow, true);
  assert.equal(issuesOf(entry("not inside allow", { from: "x" }))[0]?.isOutsideAllow, undefined);
});
