import assert from "node:assert/strict";
import path from "node:path";
import { test } from "node:test";
import { PATIENT, startFleet } from "../../e2e/history/fixture.ts";
import { RELEASES } from "../../integration/upgrade/fixture.ts";
import { eventually, run, temporaryFolder } from "../../support/process.ts";
import { checkOut } from "../../support/release.ts";
import { Server } from "./groups-fixture.ts";

test("a released logctl doesn't call an earlier destination's lines missing, and a released agent still reads the delivery log", async () => {
  await using fleet = await startFleet();
  const { brokers, store, ctl, json } = fleet;
  // 0.3.0 was the first with `verify`.
  const folders = await Promise.all(RELEASES.slice(2).map(checkOut));
  const config = { ip: "web1", store: { endpoints: [store.endpoint] }, dataDir: temporaryFolder("data") };
  const logs = temporaryFolder("logs");
  await using toFile = new Server(config, logs);
  await using toKafka = new Server({ ...config, sink: { brokers } }, logs);
  const topic = await fleet.topic();
  await ctl("put", "/logagent/web1/collect_config", toFile.list({ app: topic }));
  const ship = async (server: Server, line: string) => {
    server.write("app", line);
    const { code, text } = await ctl("verify", "--host", "web1", "--drained");
    assert.equal(code, 0, text);
  };
  await toFile.start(folders.at(-1));
  await ship(toFile, "before the upgrade");
  await toFile.start();
  await ship(toFile, "after the upgrade");
  await toFile.stop();
  await toKafka.start();
  await ship(toKafka, "to Kafka");

  const verify = ["verify", "--host", "web1", "--since", "1h", "--brokers", `${brokers}`];
  const unchecked = {
    result: "unknown",
    hosts: [{ files: [{ records: 1, unknown: [{ from: 0, to: 37 }] }] }],
  };
  for (const folder of folders) {
    const command = [path.join(folder, "ctl/bin.js"), "--endpoints", store.endpoint, ...verify, "-w", "json"];
    assert.partialDeepStrictEqual(JSON.parse((await run(process.execPath, command)).stdout), unchecked);
  }
  await toKafka.start(folders.at(-1));
  await eventually(
    async () =>
      assert.partialDeepStrictEqual(await json(...verify), { hosts: [{ files: [{ records: 1 }] }] }),
    PATIENT,
  );
  await toKafka.start();
  await eventually(async () => assert.partialDeepStrictEqual(await json(...verify), unchecked), PATIENT);
});
