import assert from "node:assert/strict";
import { test } from "node:test";
import { excludedPaths } from "../../../../../conf/collect/excluded-paths.ts";
import { filebeat, OUTPUT, whole } from "./convert-fixture.ts";

const GATEWAY = "{paths: [/l/gateway*.log], tags: [edge]}";
const allBut = (pattern: string) => `{paths: [/l/*.log], exclude_files: ['${pattern}']}`;
const inputs = (...list: string[]) => filebeat(`filebeat.inputs: [${list.join(", ")}]\n${OUTPUT}`);

test("importFilebeat() keeps an input whose files another excludes with a regular expression", () => {
  for (const pattern of [
    String.raw`gateway\.*`,
    "gateway*",
    "(?i)GATEWAY.*",
    String.raw`^/\w+/gate`,
    String.raw`gateway\.*.*\.log$`,
  ]) {
    const [first, second] = whole(inputs(allBut(pattern), GATEWAY));
    assert.equal(second.path, "/l/gateway*.log");
    assert.equal(excludedPaths(first)?.has("/l/gateway-1.log"), true);
    assert.equal(excludedPaths(first)?.has("/l/cart.log"), false);
    assert.equal(whole(inputs(GATEWAY, allBut(pattern))).length, 2);
  }
});

test("importFilebeat() asks for globs if a regular expression may exclude only some of the shared files", () => {
  for (const pattern of [
    String.raw`gateway\w+`,
    String.raw`gateway\b`,
    "gateway[^a]+",
    "(?i)gateway$",
    "(?i)gateway..log",
  ]) {
    const { entries, everything } = inputs(allBut(pattern), GATEWAY);
    assert.equal(entries[0].excludePaths, undefined, pattern);
    assert.match(everything, /^unsupported .*no glob can express/m);
  }
});
