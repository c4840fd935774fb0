import assert from "node:assert/strict";
import { truncateSync, writeFileSync } from "node:fs";
import path from "node:path";
import { test } from "node:test";
import { PATIENT, startFleet } from "../../e2e/history/fixture.ts";
import { BACKLOG, SLOW } from "../../integration/ctl/ledger-fixture.ts";
import { eventually, PROGRAMS, run, temporaryFolder } from "../../support/process.ts";
import { checkOut } from "../../support/release.ts";
import { Server } from "./groups-fixture.ts";

for (const old of ["agent", "logctl"] as const)
  test(`acknowledgments and dismissals work with the ${old} of 0.5.0`, async () => {
    const released = await checkOut("c2aeb5a5");
    await using fleet = await startFleet();
    const { brokers, store } = fleet;
    await using server = new Server({
      ip: "web1",
      store: { endpoints: [store.endpoint] },
      sink: { brokers },
    });
    const logctlOf =
      (folder: string) =>
      async (expected: number, ...args: string[]) => {
        const command = [path.join(folder, "ctl/bin.js"), "--endpoints", store.endpoint, ...args];
        const { code, stdout, stderr } = await run(process.execPath, command, PATIENT);
        assert.equal(code, expected, `${args}: ${stdout}${stderr}`);
        return stdout;
      };
    const today = logctlOf(PROGRAMS);
    const reader = old === "logctl" ? logctlOf(released) : today;
    const hasDataLost = (count: number) =>
      eventually(
        async () => assert.equal(await reader(0, "agents", "--problem=data-lost", "--count"), `${count}\n`),
        PATIENT,
      );
    const verify = ["verify", "--host=web1", "--since=1h", `--brokers=${brokers}`];
    const entryOf = async (name: string) => ({
      path: server.pathOf(name),
      topic: await fleet.topic(),
      ...SLOW,
    });
    const [first, second, added] = await Promise.all([entryOf("a"), entryOf("b"), entryOf("c")]);
    const lose = async ({ path: file, topic }: typeof first) => {
      writeFileSync(file, BACKLOG);
      await fleet.records(topic, 1);
      truncateSync(file);
      await reader(5, "watermark", "--wait=80s");
      await hasDataLost(1);
    };
    await today(0, "put", "/logagent/web1/collect_config", JSON.stringify([first, second]));
    await server.start(old === "agent" ? released : PROGRAMS);
    await lose(first);
    await reader(1, ...verify);
    await today(5, "watermark", "--accept-possible");
    const exportFleet = async () => (await reader(0, "export")).replace(/^revision: .*\n/, "");
    const exported = await exportFleet();

    await today(0, "watermark", "--group=all", "--acknowledge=known");
    await hasDataLost(0);
    await reader(0, "watermark", "--wait=1m");
    await reader(0, ...verify);
    assert.equal(await exportFleet(), exported);
    const file = path.join(temporaryFolder("fleet"), "fleet.yaml");
    writeFileSync(file, exported);
    await reader(0, "plan", "-f", file, "--prune", "--exit-code");
    await reader(0, "apply", "-f", file, "--prune");
    await reader(0, "agents", "--check");
    await lose(second);

    const until = `--until=${new Date().toISOString()}`;
    await reader(5, "watermark", until, "--wait=1m");
    await server.stop();
    await today(0, "put", "/logagent/web1/collect_config", JSON.stringify([first, second, added]));
    await today(4, "watermark", until, "--topic", added.topic);
    assert.match(await reader(0, "watermark", until, "--topic", first.topic), /^complete/);
    await today(0, "watermark", "--dismiss", old === "agent" ? "--group=all" : "--host=web1");
    await reader(5, "watermark");

    // The acknowledgment outlives an upgrade, and so does the open gap.
    await server.start();
    await eventually(() => today(0, "agents", "--check"), PATIENT);
    assert.match(
      await today(0, "watermark", "--topic", first.topic, "--wait=1m"),
      /acknowledged by .*: known/,
    );
    await today(5, "watermark", "--topic", second.topic, "--wait=1m");
  });
