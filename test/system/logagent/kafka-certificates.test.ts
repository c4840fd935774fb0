import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import path from "node:path";
import { suite, test } from "node:test";
import { Certificates } from "../../support/certificates.ts";
import { openClient, putConfig, startAgent, startLogstore } from "../../support/harness.ts";
import { eventually, freePort, runBin, temporaryFolder } from "../../support/process.ts";
import { logctl } from "../../unit/ctl/run-logctl.ts";

suite("a mismatched Kafka client certificate and key", () => {
  const folder = temporaryFolder("kafka-certificates");

  for (const type of ["kafka", "kafkajs"]) {
    test(`are rejected by check, while a running agent stays up and reports them (${type})`, async () => {
      const certificates = new Certificates(folder);
      const [client, other] = [certificates.sign("client"), certificates.sign("other")];
      const tls = { enabled: true, ca: certificates.ca.cert, cert: client.cert, key: other.key };
      await using store = await startLogstore();
      const sink = { type, brokers: [`127.0.0.1:${await freePort()}`], tls };
      // Do not wait at shutdown for lines that cannot be delivered.
      const more = { shutdown: { drainMs: 0 } };
      await using agent = await startAgent({ endpoint: store.endpoint, sink, more });
      await using kept = openClient(store.endpoint);
      writeFileSync(path.join(agent.logs, "a.log"), "a\n");
      await putConfig(kept, agent, [{ path: `${agent.logs}/*.log`, topic: "t" }]);

      const checked = await runBin("logagent", ["check", "--config", agent.configFile]);
      assert.equal(checked.code, 1);
      assert.match(checked.stderr, /field "sink\.tls\.key" is ".*other\.key": the key does not match/);

      await eventually(
        async () => {
          const { stdout } = await logctl(["agents"], { endpoint: store.endpoint });
          assert.match(stdout.toString(), /│ online │.*Cannot read sink\.tls\.key .*the key does not match/);
        },
        { timeoutMs: 60_000, intervalMs: 250 },
      );
    });
  }
});
