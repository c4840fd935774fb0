import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { parseAgentConfig } from "../../../../conf/agent/load.ts";

suite("withAbsolutePaths()", () => {
  const text = `
dataDir: ./data
allow: [logs/**, /var/log/**]
sink: {type: file, path: ../out, tls: {ca: ca.pem}}
store: {tls: {cert: pem/cert.pem, key: /etc/key.pem}}
`;

  test("resolves relative paths against the config file's folder", () => {
    const { config } = parseAgentConfig({ path: "/srv/agent/agent.yaml", text }, {});
    assert.equal(config.dataDir, "/srv/agent/data");
    assert.deepEqual(config.allow, ["/srv/agent/logs/**", "/var/log/**"]);
    assert.equal(config.sink.path, "/srv/out");
    assert.deepEqual(config.sink.tls, { enabled: false, ca: "/srv/agent/ca.pem" });
    assert.deepEqual(config.store.tls, { cert: "/srv/agent/pem/cert.pem", key: "/etc/key.pem" });
  });

  test("escapes glob characters in the name of the config file's folder", () => {
    const { config, warnings } = parseAgentConfig({ path: "/srv/App [1] {a,b}/agent.yaml", text }, {});
    assert.deepEqual(config.allow, ["/srv/App \\[1] \\{a,b}/logs/**", "/var/log/**"]);
    assert.equal(config.dataDir, "/srv/App [1] {a,b}/data");
    assert.deepEqual(warnings, []);
  });
});
