import assert from "node:assert/strict";
import { test } from "node:test";
import { listChecks } from "../../../../conf/collect/list-checks.ts";
import { LIST_FIELDS, parseCollectConfig } from "../../../../conf/collect/parse-config.ts";
import { VOLUME_FEATURE } from "../../../../conf/diagnostics/agent-status.ts";
import { checkKnownFields } from "../../../../ctl/fleet/lists/check-config.ts";
import { readLists } from "../../../../logagent/control/config/entry-checks.ts";
import { textsOfFile } from "../../../../logagent/pipeline/rules/path-variables.ts";
import { ownList } from "../../logagent/control/config/own-list.ts";

const AGENT = { allow: ["/**"], ip: "node-1", variables: { zone: "a" } };
const listOf = (entry: object) =>
  Buffer.from(JSON.stringify([{ path: "/var/log/pods/*/*/*.log", topic: "t", ...entry }]));
const read = (entry: object) => readLists(ownList(listOf(entry)), AGENT, AGENT);

test("customHeaders expands agent and pod variables, and warns about unknown ones", () => {
  const { entries, warnings } = read({ customHeaders: { at: `$\{zone}/$\{namespace}`, odd: `$\{nope}` } });
  const found = textsOfFile(entries[0] ?? assert.fail(), "/var/log/pods/shop_web_5b1c0c52/nginx/0.log");
  assert.deepEqual("texts" in found && found.texts.customHeaders, { at: "a/shop", odd: `$\{nope}` });
  assert.match(JSON.stringify(warnings), /customHeaders.odd.* unknown variable/);
});

test("customHeaders rejects the built-in names, and names that are not plain ASCII", () => {
  for (const name of ["ip", "path", "pos", "part", "stream", "time", "readAt"])
    assert.throws(() => read({ customHeaders: { [name]: "x" } }), /built-in headers/);
  for (const name of ["", "a b", "é"]) assert.throws(() => read({ customHeaders: { [name]: "x" } }), /ASCII/);
});

test("round-robin is rejected if every record has a key", () => {
  const partitioner = "round-robin";
  for (const entry of [
    { key: "path" },
    { key: `$\{ip}` },
    { key: "field:a", format: "json", fields: { a: "b" } },
  ])
    assert.throws(() => read({ partitioner, ...entry }), /gives every record a key/);
  assert.equal(read({ partitioner, key: "field:user" }).entries.length, 1);
});

test("rack-aware is rejected if every record has a key, and for the kafkajs sink", () => {
  const partitioner = "rack-aware";
  assert.throws(() => read({ partitioner, key: "path" }), /gives every record a key/);
  const readFor = (sink: string) =>
    parseCollectConfig(listOf({ partitioner }), {
      checks: listChecks({ allow: ["/**"], variables: new Map(), sink }),
    });
  assert.throws(() => readFor("kafkajs"), /"rack-aware" needs sink.type kafka/);
  for (const sink of ["kafka", "file"]) assert.equal(readFor(sink).entries.length, 1);
});

test("checkKnownFields() keeps rack-aware from an agent that lacks it", () => {
  const older = { ip: "node-1", version: "0.4.0", knownFields: LIST_FIELDS, features: [] };
  const list = listOf({ partitioner: "rack-aware" });
  assert.throws(() => checkKnownFields(list, older), /"rack-aware".* upgrade the agent first/);
  checkKnownFields(list, { ...older, features: [VOLUME_FEATURE] });
  checkKnownFields(listOf({ partitioner: "round-robin" }), older);
});

test("checkKnownFields() keeps lz4 and snappy from an agent that lacks them", () => {
  const current = { ip: "node-1", version: "0.3.0", knownFields: LIST_FIELDS };
  const older = { ...current, knownFields: LIST_FIELDS.filter((name) => name !== "partitioner") };
  for (const compression of ["lz4", "snappy"]) {
    assert.throws(
      () => checkKnownFields(listOf({ compression }), older),
      /compression .* upgrade the agent first/,
    );
    checkKnownFields(listOf({ compression }), current);
  }
  checkKnownFields(listOf({ compression: "zstd" }), older);
});
