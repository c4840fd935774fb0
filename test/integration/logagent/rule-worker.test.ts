import assert from "node:assert/strict";
import { readdirSync, renameSync, writeFileSync } from "node:fs";
import path from "node:path";
import { test } from "node:test";
import { change, LONG_TIMEOUT, Server } from "../../compat/releases/groups-fixture.ts";
import { root } from "../../packaging/deploy/deployed-files.ts";
import { npmPackage } from "../../packaging/npm/npm-package.ts";
import { builtPackage } from "../../support/built-package.ts";
import { openClient, startLogstore } from "../../support/harness.ts";
import { eventually } from "../../support/process.ts";
import { seededRandom } from "../../support/simulation/seeded-random.ts";

const FILLER = "word ".repeat(20_000);

/** Runs an agent from `project` with one entry for a.log, and one without rules for b.log. */
async function startAgent(resources: AsyncDisposableStack, project: string, rules: object): Promise<Server> {
  const store = resources.use(await startLogstore());
  const client = resources.use(openClient(store.endpoint));
  const server = resources.use(new Server({ ip: "one", store: { endpoints: [store.endpoint] } }));
  const list = [
    { path: server.pathOf("a"), topic: "a", ...rules },
    { path: server.pathOf("b"), topic: "b" },
  ];
  await change(client, { "/logagent/one/collect_config": JSON.stringify(list) });
  await server.start(project);
  server.write("a", "ready");
  await server.ships("a", ["ready"]);
  return server;
}

async function assertRedactsLongLine(server: Server): Promise<void> {
  server.write("a", `${FILLER}token=abc`);
  await server.ships("a", ["ready", `${FILLER}***`]);
}

test("an agent from npm runs rules in a worker", async () => {
  await using resources = new AsyncDisposableStack();
  await assertRedactsLongLine(
    await startAgent(resources, await npmPackage(), { redact: [{ pattern: "token=\\w+" }] }),
  );
});

test("an agent from a package starts its worker from the old files after an update", async () => {
  await using resources = new AsyncDisposableStack();
  const folder = await builtPackage();
  const server = await startAgent(resources, folder, { redact: [{ pattern: "token=\\w+" }] });
  const lib = path.join(folder, "usr/lib/logagent");
  for (const name of readdirSync(lib)) {
    writeFileSync(path.join(lib, "new"), "of another version");
    renameSync(path.join(lib, "new"), path.join(lib, name));
  }
  await assertRedactsLongLine(server);
});

test("an agent ships other entries, reports cpu-limited and stops while one line keeps a worker busy", async () => {
  await using resources = new AsyncDisposableStack();
  // The pattern must remember the last 200 letters, which needs too many states for the DFA.
  // Each rule leaves its match for the next one, so all of them scan the line. That takes minutes even on a fast CPU.
  const match = `${"a".repeat(201)}!`;
  const redact = Array.from({ length: 32 }, () => ({ pattern: "a[ab]{200}!", replacement: match }));
  const server = await startAgent(resources, root, { redact, maxLineBytes: 8 * 1024 * 1024 });
  const random = seededRandom(1);
  server.write(
    "a",
    `${Array.from({ length: 8_000_000 }, () => (random.next() < 0.5 ? "a" : "b")).join("")}${match}`,
  );
  await eventually(
    async () => assert.match(JSON.stringify(await server.report()), /cpu-limited/),
    LONG_TIMEOUT,
  );
  server.write("b", "not held up");
  await server.ships("b", ["not held up"]);
  await server.stop();
  assert.match(server.output(), /agent stopped/);
  assert.deepEqual(server.shipped("a"), ["ready"]);
});
