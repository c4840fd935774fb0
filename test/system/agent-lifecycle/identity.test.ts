import assert from "node:assert/strict";
import { cpSync, mkdirSync, writeFileSync } from "node:fs";
import { suite, test } from "node:test";
import { isFolderLocked } from "../../../base/fs/folder-lock.ts";
import { nodeDisk } from "../../../base/fs/node-disk.ts";
import { checkWritten } from "../../simulation/file-input/written-accounts.ts";
import { inNamespace, mustRun } from "../../support/namespace.ts";
import { eventually, startProcess } from "../../support/process.ts";
import { LifecycleFixture, LONG_WAIT } from "./lifecycle-fixture.ts";

const STORE_HOST = "10.9.0.1";
const AUTO = { ip: "auto" };

interface Host {
  readonly within: readonly string[];
  address(verb: "add" | "del", address: string): void;
}

/** A network namespace with an interface on the store's bridge, and no address yet. */
async function newHost(fixture: LifecycleFixture): Promise<Host> {
  const { pid } = fixture.owned.use(
    await startProcess("unshare", ["--net", "sh", "-c", "echo up; exec sleep 300"], { readyLine: "up" }),
  );
  const enter = ["-t", `${pid}`, "-n"];
  mustRun("ip", "link", "add", `h${pid}`, "type", "veth", "peer", "name", "eth0", "netns", `${pid}`);
  mustRun("ip", "link", "set", `h${pid}`, "master", "br0", "up");
  for (const device of ["lo", "eth0"]) mustRun("nsenter", ...enter, "ip", "link", "set", device, "up");
  return {
    within: ["nsenter", ...enter],
    address: (verb, address) =>
      mustRun("nsenter", ...enter, "ip", "addr", verb, `${address}/24`, "dev", "eth0"),
  };
}

/** A command prefix that sets /etc/machine-id. */
function withMachineId(id: string): readonly string[] {
  return [
    "unshare",
    "--mount",
    "sh",
    "-c",
    `mount -t tmpfs none /etc && echo ${id} > /etc/machine-id && exec "$@"`,
    "sh",
  ];
}

function records(
  fixture: LifecycleFixture,
  topic: string,
  count: number,
): Promise<{ ip: string; id: string }[]> {
  return eventually(() => {
    const all = fixture.lines(topic).map((line) => JSON.parse(line) as { ip: string; pos: string });
    assert.equal(all.length, count);
    return all.map(({ ip, pos }) => ({ ip, id: pos.split(":")[0] ?? "" }));
  }, LONG_WAIT);
}

inNamespace(import.meta.filename, () => {
  mustRun("ip", "link", "add", "br0", "address", "02:00:00:00:00:01", "type", "bridge");
  mustRun("ip", "addr", "add", `${STORE_HOST}/24`, "dev", "br0");
  mustRun("ip", "link", "set", "br0", "up");

  suite("agent identity", { concurrency: 3 }, () => {
    test("an agent whose address changes keeps running, reports it, and resumes with new file IDs under the new config", async () => {
      await using fixture = await LifecycleFixture.open(STORE_HOST);
      const host = await newHost(fixture);
      host.address("add", "10.9.0.7");
      await fixture.put("10.9.0.7", { topic: "t", format: "json" });
      fixture.write("1");
      const agent = await fixture.startAgent({ ...host, config: AUTO });
      assert.match(await agent.waitForLine("agent started", LONG_WAIT), /"ip":"10.9.0.7"/);
      const [first] = await records(fixture, "t", 1);
      host.address("del", "10.9.0.7");
      host.address("add", "10.9.0.8");
      await fixture.shows(
        /^10.9.0.7 alive applied: .*is now 10.9.0.8.*\n10.9.0.8 alive none: .*keeps the ID 10.9.0.7/,
      );

      await fixture.put("10.9.0.8", { topic: "t", format: "json" });
      await fixture.shows(/^10.9.0.7 absent.*\n10.9.0.8 alive applied: $/);
      fixture.write("2");
      const [, second] = await records(fixture, "t", 2);
      assert.equal(second?.ip, "10.9.0.8");
      assert.notEqual(second?.id, first?.id);
    });

    test("a clone that differs only in its address gets new file IDs, although it keeps the agent ID", async () => {
      await using fixture = await LifecycleFixture.open(STORE_HOST);
      const [original, clone] = [await newHost(fixture), await newHost(fixture)];
      original.address("add", "10.9.0.31");
      clone.address("add", "10.9.0.32");
      await fixture.put("10.9.0.31", { topic: "t", format: "json" });
      fixture.write("1");
      const agent = await fixture.startAgent({ ...original, config: AUTO });
      await records(fixture, "t", 1);
      await agent.stop();
      fixture.write("2");
      await fixture.startAgent({ ...clone, config: AUTO });
      const [first, second] = await records(fixture, "t", 2);
      assert.equal(second?.ip, "10.9.0.31");
      assert.notEqual(second?.id, first?.id);
    });

    for (const [at, kept] of [undefined, "0.0.0.0"].entries()) {
      test(`an agent without a network waits for an address (stored identity: ${kept ?? "none"})`, async () => {
        await using fixture = await LifecycleFixture.open(STORE_HOST);
        const host = await newHost(fixture);
        mkdirSync(fixture.path("data"));
        if (kept) writeFileSync(fixture.path("data/identity.json"), JSON.stringify({ version: 1, ip: kept }));
        await fixture.put(`10.9.0.2${at}`, { topic: "t" });
        fixture.write("1");
        const agent = await fixture.startAgent({ ...host, config: AUTO });
        await agent.waitForLine("Cannot determine the host's address", LONG_WAIT);
        host.address("add", `10.9.0.2${at}`);
        await fixture.arrives("t", ["1"]);
        await fixture.shows(/^10.9.0.2. alive applied: $/);
      });
    }

    test("a loopback store does not make the identity 127.0.0.1 until a config is put for it", async () => {
      await using fixture = await LifecycleFixture.open();
      // A bridge counts as an interface only while it has a port.
      await newHost(fixture);
      await fixture.startAgent({ config: AUTO });
      await fixture.shows(/^10.9.0.1 alive none: $/);
      fixture.write("1");
      await fixture.put("127.0.0.1", { topic: "t" });
      await fixture.arrives("t", ["1"]);
      await fixture.shows(/^127.0.0.1 alive applied: The agent uses the ID 127.0.0.1/);
    });

    test("a cloned machine resumes at the same offset with a new file ID, and its ledger balances", async () => {
      await using fixture = await LifecycleFixture.open();
      await fixture.put("web", { topic: "a", format: "json" });
      await fixture.put("clone", { topic: "b", format: "json" });
      fixture.write("1");
      const first = await fixture.startAgent({ within: withMachineId("aa") });
      await records(fixture, "a", 1);
      await first.stop();
      cpSync(fixture.path("data"), fixture.path("cloned"), { recursive: true });
      fixture.write("2");
      await fixture.startAgent({ within: withMachineId("aa") });
      const clone = await fixture.startAgent({
        within: withMachineId("bb"),
        config: { ip: "clone", dataDir: fixture.path("cloned") },
      });
      const [[before, after], [cloned]] = [await records(fixture, "a", 2), await records(fixture, "b", 1)];
      assert.equal(after?.id, before?.id);
      assert.notEqual(cloned?.id, before?.id);
      await fixture.shows(
        /^clone alive applied: The data directory comes from another host.*\nweb alive applied: $/,
      );
      await clone.stop();
      await checkWritten(nodeDisk, fixture.path("cloned/checkpoints"));
    });

    test("a second container is refused the data folder, and gets it when the first is killed", async () => {
      await using fixture = await LifecycleFixture.open();
      const within = ["unshare", "--net", "--pid", "--fork", "--mount-proc", "--kill-child"];
      const first = await fixture.startAgent({ within });
      await first.waitForLine("agent started", LONG_WAIT);
      assert.equal(await isFolderLocked(fixture.path("data")), true);
      const second = await fixture.startAgent({ within });
      assert.match(
        await second.waitForLine(/agent started|it is locked by/, LONG_WAIT),
        /it is locked by a process in another container/,
      );
      assert.equal((await second.exited).code, 1);
      await first.kill();
      await (await fixture.startAgent({ within })).waitForLine("agent started", LONG_WAIT);
    });
  });
});
