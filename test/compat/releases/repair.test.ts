import assert from "node:assert/strict";
import path from "node:path";
import { after, test } from "node:test";
import { alternating, PATIENT, routedTo, startFleet, textOf, writeLines } from "../../e2e/history/fixture.ts";
import { consumeAll } from "../../support/kafka/consume.ts";
import { eventually, run } from "../../support/process.ts";
import { checkOut } from "../../support/release.ts";
import { Server } from "./groups-fixture.ts";

/** 0.3.0, the first release with `verify --repair`. */
const [fleet, released] = await Promise.all([startFleet(), checkOut("4f441aa5")]);
after(() => fleet[Symbol.asyncDispose]());
const { brokers, store } = fleet;

const LINES = 50_000;
const textsIn = async (topic: string) => (await consumeAll({ brokers, topic })).map(textOf).sort();

/** An agent of the version in `folder` has shipped to two topics exactly once, and one was recreated. */
async function afterLoss(ip: string, folder?: string) {
  const server = new Server({ ip, store: { endpoints: [store.endpoint] }, sink: { brokers } });
  const [main, errors] = [await fleet.topic(), await fleet.topic()];
  const entry = { path: server.pathOf("app"), topic: main, delivery: "exactly-once", ...routedTo(errors) };
  await fleet.ctl("put", `/logagent/${ip}/collect_config`, JSON.stringify([entry]));
  const start = async (version?: string) => {
    await server.start(version);
    const drained = async () => assert.equal((await fleet.ctl("verify", "--host", ip, "--drained")).code, 0);
    await eventually(drained, PATIENT);
  };
  writeLines(entry.path, alternating(LINES));
  await start(folder);
  await Promise.all([main, errors].map((topic) => fleet.records(topic, LINES / 2)));
  const now = () => Promise.all([textsIn(main), textsIn(errors)]);
  const before = await now();
  await fleet.keepOnly(errors, []);
  const args = ["verify", "--host", ip, "--since", "1h", "--brokers", `${brokers}`, "--repair"];
  return { start, entry, before, now, args, [Symbol.asyncDispose]: () => server.stop() };
}

test("logctl repairs one route of a 0.3.0 agent exactly, and keeps raw time options from it", async () => {
  await using host = await afterLoss("old", released);
  assert.partialDeepStrictEqual(await fleet.json(...host.args), { code: 0, repairs: { duplicates: 0 } });
  assert.deepEqual(await host.now(), host.before);
  const config = JSON.stringify([{ ...host.entry, timeZone: "UTC" }]);
  assert.match((await fleet.ctl("put", "/logagent/old/collect_config", config)).stderr, /upgrade the agent/);
});

test("an upgraded agent repairs one route exactly from the delivery log of 0.3.0", async () => {
  await using host = await afterLoss("upgraded", released);
  await host.start();
  assert.partialDeepStrictEqual(await fleet.json(...host.args), { code: 0, repair: { records: LINES / 2 } });
  assert.deepEqual(await host.now(), host.before);
});

test("a downgraded agent counts the routed records from the file, and its topics get no duplicates", async () => {
  await using host = await afterLoss("downgraded");
  assert.partialDeepStrictEqual(await fleet.json(...host.args), { code: 0 });
  await host.start(released);
  assert.partialDeepStrictEqual(await fleet.json(...host.args), { code: 0, repair: null });
  assert.deepEqual(await host.now(), host.before);
});

test("an agent doesn't let logctl 0.3.0 write to the intact topic of an exactly-once entry", async () => {
  await using host = await afterLoss("new");
  const command = [path.join(released, "ctl/bin.js"), "--endpoints", store.endpoint, ...host.args];
  const { code, stdout } = await run(process.execPath, command);
  assert.equal(code, 1, stdout);
  assert.match(stdout, /not sent: .*upgrade logctl/);
  const [main, errors] = await host.now();
  assert.deepEqual(main, host.before[0]);
  assert.ok(errors.length > 0 && errors.length === new Set(errors).size, "the exact ranges are repaired");
});
