// Pods start, write, rotate and are deleted, while the API server fails and the agent restarts.
// The checks know only what the pods wrote, the records in the sink, and the loss records.
import assert from "node:assert/strict";
import { test } from "node:test";
import { criLines } from "../../support/fakes/api-pod.ts";
import { TEST_SEED } from "../../support/seed.ts";
import { seedCount } from "../../support/seed-count.ts";
import { Rng } from "../shared/rng.ts";
import { API_STATES } from "./api-server.ts";
import { startNode } from "./node.ts";

const SEEDS = seedCount({ ci: 6, all: 12 });
const QUICK_SEEDS = 2;
const STEPS = 30;
const HOUR_MS = 3_600_000;
const SECRET = "hunter2";

const PUBLIC = { labels: { tier: "public" } };
const PRIVATE = {
  labels: { tier: "private" },
  annotations: { "logagent/exclude": "true", parser: "columns" },
};

/** Each of these drops the lines of a private pod. */
const EXCLUDING = [
  { kubernetes: { selector: "tier=public" } },
  { kubernetes: { hints: true } },
  { kubernetes: {}, includeWhen: [{ "kubernetes.labels.tier": "public" }] },
  { kubernetes: {}, excludeWhen: [{ "kubernetes.labels.tier": "private" }] },
  { kubernetes: {}, fields: { tier: `$\{labels.tier}` }, excludeWhen: [{ tier: "private" }] },
];
/** Only the parser that a private pod chooses finds the secret. */
const MASKING = {
  kubernetes: { parsers: { annotation: "parser", byName: { columns: { columns: ["id", "password"] } } } },
  parse: { columns: ["id", "text"] },
  redact: [{ fields: ["password"] }],
};
const ENTRIES = [...EXCLUDING, MASKING];

interface Pod {
  readonly name: string;
  readonly isPrivate: boolean;
  readonly lines: { readonly id: string; readonly bytes: number }[];
  isDeleted: boolean;
}

for (let index = 0; index < SEEDS; index++) {
  const seed = TEST_SEED * 1000 + index;
  test(`without pod metadata, nothing private leaves and no line is lost silently (seed ${seed})${index < QUICK_SEEDS ? "" : " [slow]"}`, async () => {
    const rng = new Rng(seed);
    const entry = ENTRIES[index % ENTRIES.length] ?? assert.fail();
    await using node = await startNode(entry, {
      seed,
      ...(rng.chance(0.3) && { openFilesMax: 4 }),
      ...(rng.chance(0.2) && { bufferBytesMax: 0 }),
    });
    const pods = await runPods(node, rng);
    node.api.become("healthy");
    await node.run(900_000, 30_000);
    // At the limit of open files, the files in the disk buffer have their day one after the other.
    for (
      let day = 0;
      day < STEPS && node.problems().some(({ code }) => code === "waiting-for-metadata");
      day++
    ) {
      await node.run(28 * HOUR_MS, 4 * HOUR_MS);
      await node.run(120_000, 5_000);
    }

    const shipped = node.records().join("\n");
    assert.ok(!shipped.includes(SECRET), "a secret has left");
    for (const { name, isPrivate, isDeleted, lines } of pods) {
      const missing = lines.filter(({ id }) => !shipped.includes(id));
      if (isPrivate && entry !== MASKING) assert.deepEqual(missing, lines, `${name} is excluded`);
      else if (!isDeleted) assert.deepEqual(missing, [], `${name} still has its logs`);
      else {
        const losses = node.losses().filter(({ path }) => path.includes(`_${name}_`));
        const lostBytes = losses.reduce((sum, { from, to }) => sum + (to === "unknown" ? 0 : to - from), 0);
        const missingBytes = missing.reduce((sum, { bytes }) => sum + bytes, 0);
        assert.equal(lostBytes, missingBytes, `${name} has ${JSON.stringify({ missing, losses })}`);
      }
    }
  });
}

async function runPods(node: Awaited<ReturnType<typeof startNode>>, rng: Rng): Promise<readonly Pod[]> {
  const pods: Pod[] = [];
  const announce = ({ name, isPrivate }: Pod) => node.api.add(name, isPrivate ? PRIVATE : PUBLIC);
  const write = (pod: Pod) => {
    const id = `<${pod.name}-${pod.lines.length}>`;
    const line = `${id},${pod.isPrivate ? SECRET : "text"}`;
    node.write(pod.name, line);
    pod.lines.push({ id, bytes: criLines(line).length });
  };
  const running = () => pods.filter(({ isDeleted }) => !isDeleted);
  for (let step = 0; step < STEPS; step++) {
    if (rng.chance(0.2)) node.api.become(rng.pick(API_STATES));
    if (rng.chance(0.1)) await node.restart();
    if (running().length === 0 || rng.chance(0.25)) {
      const pod = { name: `pod${pods.length}`, isPrivate: rng.chance(0.5), lines: [], isDeleted: false };
      pods.push(pod);
      // The others are like static pods whose mirror pods come late.
      if (rng.chance(0.8)) announce(pod);
      write(pod);
      // The fake clock is ahead of the file times, so a file that is rotated before a scan would look too old to ship.
      await node.run(2_000);
    }
    const pod = rng.pick(running());
    if (rng.chance(0.15)) node.rotate(pod.name);
    write(pod);
    const stepMs = rng.pick([1_000, 1_000, 5_000, 20_000]);
    await node.run(3 * stepMs, stepMs);
    if (rng.chance(0.15)) {
      node.deletePod(pod.name);
      pod.isDeleted = true;
    }
  }
  for (const pod of running()) announce(pod);
  return pods;
}
