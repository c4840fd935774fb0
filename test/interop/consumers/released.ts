import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import path from "node:path";
import { test } from "node:test";
import { root } from "../../../scripts/build/dependency-cache.js";
import { AGENT_IP, CONFIG_KEY, openClient, startLogstore } from "../../support/harness.ts";
import type { ConsumedRecord } from "../../support/kafka/consume.ts";
import { freePort, startProcess, temporaryFolder } from "../../support/process.ts";
import { checkOutRelease, RELEASED } from "../../support/release.ts";
import { assertSameLines, fileOf, LINES } from "./lines.ts";
import { type Entry, LONG_WAIT, newTopic, recordsOf, sinkOf } from "./topics.ts";

const ENTRIES: readonly Entry[] = [
  {},
  { headers: false, key: "path" },
  { format: "json" },
  { format: "json", key: "field:level", fields: { env: "test" } },
  // These field names were not reserved in the release.
  { format: "json", fields: { pos: "till 3", host: "shop", part: "front", lineTime: "never" } },
];

test(`consumers see the same keys, headers and values as with release ${RELEASED}`, async () => {
  const logs = temporaryFolder("logs");
  for (const n of ENTRIES.keys()) writeFileSync(`${logs}/${n}.log`, fileOf(LINES));
  const released = await shippedBy({ project: await checkOutRelease(), logs });
  const current = await shippedBy({ project: root, logs });

  for (const [n, entry] of ENTRIES.entries()) {
    const [was = [], is = []] = [released[n], current[n]];
    assert.ok(was.length > LINES.length);
    assert.deepEqual(is.map(envelopeOf), was.map(envelopeOf));
    const values = (records: readonly ConsumedRecord[]) =>
      fileOf(records.map(({ value }, at) => (entry.format ? knownFields(value, was[at]) : value)));
    assertSameLines(values(is), values(was));
  }
});

/** Each agent assigns its own file IDs, so only their format is compared. */
function envelopeOf({ key, headers }: ConsumedRecord): unknown {
  const pos = headers.pos?.replace(/^[\w-]+/, (id) => "x".repeat(id.length));
  return { key, headers: Object.entries({ ...headers, pos }) };
}

/** The leading fields of a JSON value, as many as the release had. Only the format of `time` is compared. */
function knownFields(value: Buffer, released: ConsumedRecord | undefined): string {
  const count = Object.keys(JSON.parse(String(released?.value))).length;
  const fields = JSON.parse(value.toString()) as { time: string };
  return JSON.stringify(
    Object.entries({ ...fields, time: fields.time.replaceAll(/\d/g, "0") }).slice(0, count),
  );
}

/** Ships ENTRIES with the agent of the checkout `project`, and returns the records of each. */
async function shippedBy({ project, logs }: { project: string; logs: string }): Promise<ConsumedRecord[][]> {
  const places = await Promise.all(ENTRIES.map(newTopic));
  await using store = await startLogstore();
  await using client = openClient(store.endpoint);
  const list = places.map(({ topic }, n) => ({ ...ENTRIES[n], path: `${logs}/${n}.log`, topic }));
  await client.put(CONFIG_KEY, JSON.stringify(list), { signal: AbortSignal.timeout(LONG_WAIT.timeoutMs) });
  const folder = temporaryFolder("agent");
  const config = {
    ip: AGENT_IP,
    store: { endpoints: [store.endpoint] },
    sink: sinkOf(places[0] ?? assert.fail()),
    dataDir: path.join(folder, "data"),
    allow: [`${logs}/**`],
    http: `127.0.0.1:${await freePort()}`,
  };
  writeFileSync(path.join(folder, "agent.yaml"), JSON.stringify(config));
  const args = [path.join(project, "logagent/bin.js"), "run", "--config", "agent.yaml"];
  await using _agent = await startProcess(process.execPath, args, {
    cwd: folder,
    readyLine: "agent is ready",
  });
  return await Promise.all(places.map((place) => recordsOf(place, 1)));
}
