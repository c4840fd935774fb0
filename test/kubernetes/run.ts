// Installs the product on a real Kubernetes node, as the docs say, and counts numbered lines in Kafka.
//
//   npm run test:kubernetes
//   node test/kubernetes/run.ts --running chart     runs one suite on a node that you started with node.sh
import assert from "node:assert/strict";
import process from "node:process";
import { after, before, suite } from "node:test";
import { parseArgs } from "node:util";
import { ensureKafka } from "../support/deps/programs.js";
import { testChart } from "./chart-suite.ts";
import { testCluster } from "./cluster-suite.ts";
import { testJob } from "./job-suite.ts";
import { testManifests } from "./manifests-suite.ts";
import { NODE_SCRIPT, succeed } from "./node.ts";
import { testPodman } from "./podman-suite.ts";
import { testStandby } from "./standby-suite.ts";
import { testUpgrade } from "./upgrade-suite.ts";
import { testValues } from "./values-suite.ts";
import { testVolumes } from "./volumes-suite.ts";

const SUITES = {
  values: testValues,
  chart: testChart,
  manifests: testManifests,
  podman: testPodman,
  cluster: testCluster,
  volumes: testVolumes,
  job: testJob,
  standby: testStandby,
  upgrade: testUpgrade,
};

const { values, positionals } = parseArgs({
  allowPositionals: true,
  options: { running: { type: "boolean" } },
});
for (const name of positionals)
  assert.ok(name in SUITES, `Unknown suite ${name}: expected ${Object.keys(SUITES)}`);

if (!values.running) {
  before(async () => {
    const kafka = await ensureKafka();
    assert.ok(kafka.kind === "jars", "The node needs Kafka's jars: install Java 25 and Maven");
    process.env.KAFKA_LIBS = kafka.folder;
    // `down` removes the node of an interrupted run.
    for (const step of ["down", "images", "up", "load"]) await succeed(NODE_SCRIPT, [step]);
  });
  after(() => succeed(NODE_SCRIPT, ["down"]));
}
for (const [name, tests] of Object.entries(SUITES))
  if (positionals.length === 0 || positionals.includes(name)) suite(name, tests);
