/** The suites share one file, because building the image and starting Kafka take longer than the tests. */
import { after, before, suite } from "node:test";
import { ensureKustomize } from "../../support/deps/kustomize.ts";
import { ensureKafka } from "../../support/deps/programs.js";
import { startKafka } from "../../support/kafka/broker.ts";
import { inNamespace } from "../../support/namespace.ts";
import { BROKER, type Harness } from "./checks.ts";
import { ensureBase, runBuildStage, runLastStage } from "./image.ts";
import { testImage } from "./image-suite.ts";
import { BRIDGE_ADDRESS, Network } from "./network.ts";
import { testPods } from "./pods-suite.ts";

// The namespaces have no network access, so fetch and build everything before entering them.
await ensureKafka();
await ensureKustomize();
const base = await ensureBase();
process.env.TEST_BUILD_STAGE ??= await runBuildStage();
const built = process.env.TEST_BUILD_STAGE;

let harness: Harness;

inNamespace(
  import.meta.filename,
  () => {
    before(async () => {
      process.umask(0o022);
      const image = runLastStage({ base, built });
      const network = Network.open();
      const kafka = await startKafka({
        own: true,
        port: 9092,
        settings: {
          listeners: "PLAINTEXT://0.0.0.0:9092,CONTROLLER://127.0.0.1:9093",
          "advertised.listeners": `PLAINTEXT://${BROKER}`,
          "controller.quorum.voters": "1@127.0.0.1:9093",
        },
      });
      for (const name of ["kafka", "kafka.kafka"]) network.publish(name, BRIDGE_ADDRESS);
      await kafka.createTopic("kubernetes");
      harness = { image, network, kafka };
    });
    after(() => harness.kafka.kill());
    suite("the image", () => testImage(() => harness));
    suite("the pods of deploy/kubernetes", () => testPods(() => harness));
  },
  { hasUsers: true },
);
