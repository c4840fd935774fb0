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
  assert.throws(() => parse({ compression: "lz4", compressionLevel: 3 }), /only gzip and zstd have levels/);
  assert.throws(() => parse({ compressionLevel: 10 }), /1 to 9 for gzip/);
  assert.throws(() => parse({ clusterId: "none" }), /auto, any, or a Kafka cluster ID/);
  assert.throws(() => parse({ sasl: { tokenFile: "/token" } }), /oauthbearer/);
  assert.throws(() => parse({ sasl: { mechanism: "oauthbearer" } }), /exactly one of tokenFile and tokenUrl/);
});

test("logins that cannot work are rejected", () => {
  const kerberos = { mechanism: "gssapi", principal: "ann", keytab: "/keytab" };
  const plain = { mechanism: "plain", username: "ann", passwordFile: "/password" };
  assert.throws(() => parse({ type: "kafkajs", sasl: kerberos }), /kafkajs does not support/);
  assert.throws(() => parse({ sasl: { mechanism: "gssapi" } }), /keytab and principal/);
  assert.throws(() => parse({ sasl: { mechanism: "aws-msk-iam" } }), /requires TLS/);
  assert.throws(() => parse({ sasl: { ...plain, password: "secret" } }), /not both/);
  assert.throws(() => parse({ sasl: { ...plain, audience: "kafka" } }), /tokenUrl/);
  const withStore = (store: object) =>
    parseAgentConfig({ path: "/etc/agent.yaml", text: JSON.stringify({ store }) }, {});
  assert.throws(() => withStore({ passwordFile: "/password" }), /needs "store.username"/);
  assert.throws(
    () => withStore({ username: "ann", password: "a", passwordFile: "/b" }),
    /cannot be used with/,
  );
});

test("PLAIN and SCRAM without a password get a warning, unless the environment has it or Kafka is not used", () => {
  const warnings = (sink: object, env = {}) =>
    parseAgentConfig({ path: "/etc/agent.yaml", text: JSON.stringify({ sink }) }, env).warnings;
  for (const mechanism of ["plain", "scram-sha-256", "scram-sha-512"]) {
    const sasl = { mechanism, username: "ann" };
    assert.match(warnings({ sasl }).join(), /sink.sasl.password is empty.*LOGAGENT_SINK_SASL_PASSWORD/);
    assert.deepEqual(warnings({ sasl: { ...sasl, password: "secret" } }), []);
    assert.deepEqual(warnings({ sasl }, { LOGAGENT_SINK_SASL_PASSWORD: "secret" }), []);
    assert.deepEqual(warnings({ type: "stdout", sasl }), []);
  }
  assert.deepEqual(warnings({ sasl: { mechanism: "oauthbearer", tokenFile: "/token" } }), []);
});
