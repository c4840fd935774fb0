// Started by run.ts in an empty network namespace.
import assert from "node:assert/strict";
import { after, suite } from "node:test";
import { startKafka } from "../../support/kafka/broker.ts";
import { setUpNetwork } from "../packages/network.ts";
import { testEarlyFailures } from "./early-failures.ts";
import { testInstalls } from "./installs.ts";
import { testSboms } from "./sboms.ts";
import { testSignatures } from "./signatures.ts";

const [release, npmPrefix] = process.argv.slice(2);
assert.ok(release && npmPrefix, "These tests are started by node test/install/release/run.ts");
setUpNetwork();

/** The install page refers to this broker as kafka1:9092. */
const kafka = await startKafka({ own: true, port: 9092 });
after(() => kafka.stop());

suite("npm run release fails before it builds anything", testEarlyFailures);
suite("signatures", () => testSignatures(release));
suite("SBOMs", () => testSboms(release));
suite("installs", () => testInstalls({ release, npmPrefix }, kafka));
