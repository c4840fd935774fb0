import assert from "node:assert/strict";
import { mkdirSync, readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { suite, test } from "node:test";
import { DoctorFixture, RUN } from "../../e2e/doctor/doctor-fixture.ts";
import { Certificates } from "../../support/certificates.ts";
import { ensureKafka } from "../../support/deps/programs.js";
import { startLogstore } from "../../support/harness.ts";
import { startKafka } from "../../support/kafka/broker.ts";
import { startKafkaCluster } from "../../support/kafka/cluster.ts";
import { QUICK_JVM, writeProperties } from "../../support/kafka/node.ts";
import { startOldestKafka } from "../../support/kafka/oldest-broker.ts";
import { eventually, freePort } from "../../support/process.ts";

/** The main classes of Kafka's shell scripts. */
const TOOLS = {
  "kafka-topics.sh": "org.apache.kafka.tools.TopicCommand",
  "kafka-acls.sh": "org.apache.kafka.tools.AclCommand",
  "kafka-configs.sh": "org.apache.kafka.tools.ConfigCommand",
};
const PLAIN_LOGIN = "org.apache.kafka.common.security.plain.PlainLoginModule required";

export function kafkaFixes(): void {
  suite("Kafka", () => {
    test("diagnoses TLS, SASL, ACLs, topic settings, the advertised address and the cluster ID", async () => {
      await using store = await startLogstore();
      const fixture = await practiceWithTools(store.endpoint);
      const { kafka, sink, misadvertised } = await startSecuredKafka(fixture);
      await using _kafka = kafka;
      await fixture.put([{ path: fixture.log("app.log"), topic: "app" }]);
      const withSink = (change: object = {}) => {
        fixture.configure({ sink: { ...sink, ...change } });
        return fixture.doctor();
      };
      const adviceFor = async (change: object) => {
        const report = await withSink(change);
        report.all("skipped", "topics");
        assert.doesNotMatch(report.printed, /-secret/);
        return report.has("sink", "failed").advice ?? "";
      };
      assert.match(await adviceFor({ tls: {} }), /sink.tls.enabled/);
      assert.match(await adviceFor({ tls: { enabled: true } }), /Set sink.tls.ca/);
      assert.match(await adviceFor({ sasl: {} }), /Set sink.sasl.mechanism/);
      assert.match(
        await adviceFor({ sasl: { ...sink.sasl, mechanism: "scram-sha-256" } }),
        /Set sink.sasl.mechanism/,
      );
      assert.match(
        await adviceFor({ sasl: { ...sink.sasl, password: "a-wrong-secret" } }),
        /Fix the credentials/,
      );

      const fix = async (text: RegExp) =>
        fixture.sh(
          (await eventually(async () => (await withSink()).has("topics", "failed", text), RUN)).commands,
        );
      await fix(/User:web has no permissions/);
      await fix(/does not exist/);
      const admin = `--bootstrap-server=${kafka.brokers} --topic=app`;
      await fixture.sh([
        `kafka-acls.sh ${admin} --add --allow-principal=User:web --operation=Describe --operation=DescribeConfigs`,
        `kafka-acls.sh ${admin} --remove --force --allow-principal=User:web --operation=Write`,
        `kafka-configs.sh ${admin} --alter --add-config=cleanup.policy=compact`,
      ]);
      await fix(/User:web lacks Write permission/);
      await fix(/compacted/);
      await eventually(async () => (await withSink()).all("ok", "sink", "topics", "certificates"), RUN);

      const misled = await withSink({ brokers: [misadvertised], tls: {}, sasl: {} });
      misled.has("sink", "failed", /advertised address.*ECONNREFUSED/);
      misled.has("topics", "failed", /leader of partition 0 is unreachable/);

      mkdirSync(fixture.dataDir);
      const pin = { version: 1, clusterId: "another", brokers: sink.brokers };
      writeFileSync(path.join(fixture.dataDir, "kafka-cluster.json"), JSON.stringify(pin));
      await fixture.sh((await withSink()).has("sink", "failed", /expected another/).commands);
      (await withSink()).all("ok", "sink");
    });

    test("skips the ACL check on Kafka 2.1, which does not report authorized operations", async () => {
      await using store = await startLogstore();
      await using kafka = await startOldestKafka();
      const fixture = new DoctorFixture(store.endpoint);
      await kafka.createTopic("app");
      await fixture.put([{ path: fixture.log("app.log"), topic: "app" }]);
      fixture.configure({ sink: { brokers: kafka.brokers } });
      const report = await fixture.doctor();
      report.has("topics", "ok", /app: 1 partition with a leader, 1 replica$/);
      report.has("topics", "skipped", /Write permission on app/);
    });

    test("reports leaderless and under-replicated partitions when one of three brokers dies", async () => {
      await using store = await startLogstore();
      await using cluster = await startKafkaCluster();
      const fixture = await practiceWithTools(store.endpoint);
      await cluster.createTopic("alone", { replicas: [[1], [3]] });
      await cluster.createTopic("strict", { replicas: [[1, 3]], configs: { "min.insync.replicas": "2" } });
      await cluster.createTopic("spare", { replicas: [[1, 2, 3]], configs: { "min.insync.replicas": "2" } });
      await fixture.put(
        ["alone", "strict", "spare"].map((topic) => ({ path: fixture.log(`${topic}.log`), topic })),
      );
      fixture.configure({ sink: { brokers: [cluster.brokers[0].bootstrapAddress] } });
      await cluster.settled();
      const healthy = await fixture.doctor();
      healthy.all("ok", "sink", "topics");
      for (const id of [1, 2, 3]) healthy.has("sink", "ok", new RegExp(`broker ${id} at`));
      await cluster.brokers[2].kill();
      const shown = await eventually(async () => {
        const report = await fixture.doctor();
        report.has(
          "topics",
          "failed",
          /strict: fewer in-sync replicas than min\.insync\.replicas \(\d+\) for partition 0/,
        );
        report.has("topics", "warning", /spare: a replica of partition 0 is out of sync/);
        return report.has("topics", "failed", /alone: no leader for partition 1$/);
      }, RUN);
      assert.match(await fixture.sh(shown.commands), /Leader: none/);
    });
  });
}

async function practiceWithTools(endpoint: string): Promise<DoctorFixture> {
  const fixture = new DoctorFixture(endpoint);
  const distribution = await ensureKafka();
  assert.equal(distribution.kind, "jars");
  for (const [name, main] of Object.entries(TOOLS))
    fixture.addProgram(name, ["java", ...QUICK_JVM, "-cp", `${distribution.folder}/*`, main]);
  return fixture;
}

/** Starts a broker with TLS, SASL and ACLs. `misadvertised` is a listener that advertises an unreachable address. */
async function startSecuredKafka({ folder }: DoctorFixture) {
  const certificates = new Certificates(folder);
  const own = certificates.sign("broker");
  const keystore = path.join(folder, "keystore.pem");
  writeFileSync(keystore, readFileSync(own.key, "utf8") + readFileSync(own.cert, "utf8"));
  const [port, secure, misadvertised, nowhere, controller] = [
    await freePort(),
    await freePort(),
    await freePort(),
    await freePort(),
    await freePort(),
  ];
  const listeners = (ports: object) =>
    Object.entries(ports)
      .map(([name, at]) => `${name}://127.0.0.1:${at}`)
      .join(",");
  const kafka = await startKafka({
    own: true,
    port,
    settings: {
      listeners: listeners({
        PLAINTEXT: port,
        SECURE: secure,
        ASTRAY: misadvertised,
        CONTROLLER: controller,
      }),
      "advertised.listeners": listeners({ PLAINTEXT: port, SECURE: secure, ASTRAY: nowhere }),
      "controller.quorum.voters": `1@127.0.0.1:${controller}`,
      "listener.security.protocol.map":
        "PLAINTEXT:PLAINTEXT,SECURE:SASL_SSL,ASTRAY:PLAINTEXT,CONTROLLER:PLAINTEXT",
      "listener.name.secure.sasl.enabled.mechanisms": "PLAIN",
      "listener.name.secure.plain.sasl.jaas.config": `${PLAIN_LOGIN} user_web="a-good-secret" user_admin="of-admin";`,
      "listener.name.secure.ssl.keystore.type": "PEM",
      "listener.name.secure.ssl.keystore.location": keystore,
      "authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
      "super.users": "User:ANONYMOUS;User:admin",
      // Enabled to prove that the doctor's metadata requests do not create topics.
      "auto.create.topics.enable": "true",
    },
  });
  writeProperties(path.join(folder, "admin.properties"), {
    "security.protocol": "SASL_SSL",
    "sasl.mechanism": "PLAIN",
    "sasl.jaas.config": `${PLAIN_LOGIN} username="admin" password="of-admin";`,
    "ssl.truststore.type": "PEM",
    "ssl.truststore.location": certificates.ca.cert,
  });
  const sink = {
    brokers: [`127.0.0.1:${secure}`],
    tls: { enabled: true, ca: certificates.ca.cert },
    sasl: { mechanism: "plain", username: "web", password: "a-good-secret" },
  };
  return { kafka, sink, misadvertised: `127.0.0.1:${misadvertised}` };
}
