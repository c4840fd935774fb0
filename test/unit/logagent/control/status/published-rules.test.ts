import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { agentStatusSchema, STATUS_BYTES_MAX } from "../../../../../conf/diagnostics/agent-status.ts";
import {
  buildStatus,
  encodeStatus,
  publishedRules,
} from "../../../../../logagent/control/status/build-status.ts";
import { APPLIED, agentView } from "./task-status.ts";

suite("publishedRules()", () => {
  test("publishes the allow patterns, and the names and values of variables", () => {
    const variables = new Map([
      ["ip", "web1"],
      ["env", "x".repeat(100)],
    ]);
    assert.deepEqual(publishedRules({ allow: ["/var/log/**"], variables }), {
      allow: ["/var/log/**"],
      comparesWildcards: true,
      variables: { ip: "web1", env: "x".repeat(100) },
    });
  });

  test("publishes only the name if the value is long or the name suggests a secret", () => {
    const variables = new Map([
      ["long", "x".repeat(101)],
      ["db_password", "hunter2"],
      ["API_TOKEN", "hunter2"],
    ]);
    assert.deepEqual(publishedRules({ allow: [], variables })?.variables, {
      long: null,
      db_password: null,
      API_TOKEN: null,
    });
  });

  test("publishes nothing if the total exceeds 4 KiB", () => {
    const allowOf = (bytes: number) => [
      "x".repeat(bytes - '{"allow":[""],"comparesWildcards":true,"variables":{}}'.length),
    ];
    assert.notEqual(publishedRules({ allow: allowOf(4096), variables: new Map() }), undefined);
    assert.equal(publishedRules({ allow: allowOf(4097), variables: new Map() }), undefined);
  });
});

test("encodeStatus() drops the published rules before the config warnings", () => {
  const warnings = Array(5).fill("€".repeat(400));
  const applied = { revision: 7, entries: 1, origin: "store" as const, warnings };
  const view = agentView({
    version: "1".repeat(7_000),
    config: () => ({ ...APPLIED, applied }),
    listRules: () => ({ allow: ["x".repeat(4_000)], variables: new Map() }),
  });
  const value = encodeStatus(buildStatus(view));
  assert.ok(value.byteLength <= STATUS_BYTES_MAX, `${value.byteLength} bytes`);
  const status = agentStatusSchema.parse(JSON.parse(value.toString()));
  assert.equal(status.accepts, undefined);
  assert.deepEqual(status.config.warnings, warnings);
});
