import assert from "node:assert/strict";
import { test } from "node:test";
import { parseAgentConfig } from "../../../../conf/agent/load.ts";
import { withAbsolutePaths } from "../../../../conf/agent/paths.ts";

const parse = (sink: object) =>
  parseAgentConfig({ path: "/etc/agent.yaml", text: JSON.stringify({ sink }) }, {}).config;

test("a relative tokenFile is resolved against the config file's folder", () => {
  const config = withAbsolutePaths(
    parse({ sasl: { mechanism: "oauthbearer", tokenFile: "token" } }),
    "/etc/agent.yaml",
  );
  assert.equal(config.sink.sasl.tokenFile, "/etc/token");
});

test("settings that would be ignored are rejected", () => {
  assert.throws(() => parse({ type: "kafkajs", clusterId: "abc" }), /cannot check the cluster ID/);
  assert.throws(() => parse({ clusterId: "none" }), /auto, any, or a Kafka cluster ID/);
  assert.throws(() => parse({ sasl: { tokenFile: "/token" } }), /oauthbearer/);
  assert.throws(() => parse({ sasl: { mechanism: "oauthbearer" } }), /exactly one of tokenFile and tokenUrl/);
});
