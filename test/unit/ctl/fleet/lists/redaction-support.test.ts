import assert from "node:assert/strict";
import { test } from "node:test";
import { REDACTION_FEATURE } from "../../../../../conf/collect/entry.ts";
import { LIST_FIELDS } from "../../../../../conf/collect/parse-config.ts";
import { checkConfig, checkKnownFields } from "../../../../../ctl/fleet/lists/check-config.ts";
import { buildStatus } from "../../../../../logagent/control/status/build-status.ts";
import { agentView } from "../../../logagent/control/status/task-status.ts";
import { alive, entry, planOf } from "../plan/plan-fixture.ts";

const HASHED = { redact: [{ preset: "jwt" }, { preset: "email", hash: true }] };
const listOf = (fields: object) => Buffer.from(JSON.stringify([entry("a", fields)]));

test("checkKnownFields() keeps the new redaction options from an agent that would reject them", () => {
  const older = { ip: "web1", version: "0.3.0", knownFields: LIST_FIELDS, features: ["history"] };
  const options = {
    preset: "jwt",
    fields: ["a"],
    group: "g",
    keepFirst: 1,
    keepLast: 1,
    hash: false,
    name: "n",
  };
  const parse = { preset: "json", omitUnparsed: false };
  const cases = [
    ...Object.entries(options).map(
      ([name, value]) =>
        [{ redact: [{ pattern: "a" }, { [name]: value }] }, `"${name}" in a "redact"`] as const,
    ),
    [{ parse }, '"parse.omitUnparsed"'],
    [{ kubernetes: { parsers: { byName: { app: parse } } } }, '"omitUnparsed" in "kubernetes.parsers"'],
  ] as const;
  for (const [fields, named] of cases) {
    assert.throws(
      () => checkKnownFields(listOf(fields), older),
      new RegExp(`${named}.*upgrade the agent first`),
    );
    checkKnownFields(listOf(fields), buildStatus(agentView()));
  }
  checkKnownFields(
    listOf({ redact: [{ pattern: "a", replacement: "b" }], parse: { preset: "json" } }),
    older,
  );
});

test("checkConfig() refuses a hash for an agent without a key, even if the entry has a hidden variable", () => {
  const accepts = { allow: ["/var/log/**"], variables: { token: null } };
  for (const list of [listOf(HASHED), listOf({ ...HASHED, topic: "${token}" })]) {
    assert.throws(() => checkConfig(list, accepts), /"redact\[1\].hash" needs a key: set redaction.keyFile/);
    checkConfig(list, { ...accepts, hasHashKey: true });
    checkConfig(list);
  }
});

test("makePlan() tells apart hosts that differ only in having a key", () => {
  const accepts = { allow: ["/var/log/**"], variables: {} };
  const features = [REDACTION_FEATURE];
  const keys = {
    ...alive("a", { features, accepts: { ...accepts, hasHashKey: true } }),
    ...alive("b", { features, accepts }),
    ...alive("c", { accepts }),
  };
  const fleet = { groups: { all: { collect: [entry("a", HASHED)] } } };
  const [noKey = "", tooOld = "", ...more] = planOf(JSON.stringify(fleet), keys).refusals;
  assert.match(noKey, /^1 host \(b\) would reject .* needs a key/);
  assert.match(tooOld, /^1 host \(c\) would reject .* does not support "preset"/);
  assert.deepEqual(more, []);
});

test("checkKnownFields() keeps the auditd preset from an agent that would reject it", () => {
  const older = { ip: "web1", version: "0.5.0", knownFields: LIST_FIELDS, features: [REDACTION_FEATURE] };
  const parser = { preset: "auditd" };
  for (const fields of [
    { parse: parser },
    { parse: { preset: "syslog", decode: [{ field: "message", parser }] } },
    { kubernetes: { parsers: { byName: { audit: parser } } } },
  ]) {
    assert.throws(() => checkKnownFields(listOf(fields), older), /"auditd".*upgrade the agent first/);
    checkKnownFields(listOf(fields), buildStatus(agentView()));
  }
});
