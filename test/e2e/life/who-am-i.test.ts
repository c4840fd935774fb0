import assert from "node:assert/strict";
import { cpSync, mkdirSync, writeFileSync } from "node:fs";
import { suite, test } from "node:test";
import { isFolderLocked } from "../../../base/folder-lock.ts";
import { nodeDisk } from "../../../base/node-disk.ts";
import { checkWritten } from "../../model/written-accounts.ts";
import { inNamespace, must } from "../../support/namespace.ts";
import { eventually, startProcess } from "../../support/process.ts";
import { LifeBed, PATIENCE } from "./life-bed.ts";

const STORE_HOST = "10.9.0.1";
const AUTO = { ip: "auto" };

interface Host {
  readonly within: readonly string[];
  address(verb: "add" | "del", address: string): void;
}

/** A network namespace with a card on the store's bridge, and no address yet. */
async function newHost(bed: LifeBed): Promise<Host> {
  const { pid } = bed.owned.use(
    await startProcess("unshare", ["--net", "sh", "-c", "echo up; exec sleep 300"], { readyLine: "up" }),
  );
  const enter = ["-t", `${pid}`, "-n"];
  must("ip", "link", "add", `h${pid}`, "type", "veth", "peer", "name", "eth0", "netns", `${pid}`);
  must("ip", "link", "set", `h${pid}`, "master", "br0", "up");
  for (const card of ["lo", "eth0"]) must("nsenter", ...enter, "ip", "link", "set", card, "up");
  return {
    within: ["nsenter", ...enter],
    address: (verb, address) => must("nsenter", ...enter, "ip", "addr", verb, `${address}/24`, "dev", "eth0"),
  };
}

/** A command under which the machine has this id. */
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

function records(bed: LifeBed, topic: string, count: number): Promise<{ ip: string; id: string }[]> {
  return eventually(() => {
    const all = bed.lines(topic).map((line) => JSON.parse(line) as { ip: string; pos: string });
    assert.equal(all.length, count);
    return all.map(({ ip, pos }) => ({ ip, id: pos.split(":")[0] ?? "" }));
  }, PATIENCE);
}

inNamespace(import.meta.filename, () => {
  must("ip", "link", "add", "br0", "address", "02:00:00:00:00:01", "type", "bridge");
  must("ip", "addr", "add", `${STORE_HOST}/24`, "dev", "br0");
  must("ip", "link", "set", "br0", "up");

  suite("who am I?", { concurrency: 3 }, () => {
    test("a running agent gets a new address: it goes on, says so, and follows the new config with its file ids", async () => {
      await using bed = await LifeBed.open(STORE_HOST);
      const host = await newHost(bed);
      host.address("add", "10.9.0.7");
      await bed.put("10.9.0.7", { topic: "t", format: "json" });
      bed.write("1");
      const agent = await bed.startAgent({ ...host, config: AUTO });
      assert.match(await agent.waitForLine("agent started", PATIENCE), /"ip":"10.9.0.7"/);
      const [first] = await records(bed, "t", 1);
      host.address("del", "10.9.0.7");
      host.address("add", "10.9.0.8");
      await bed.shows(
        /^10.9.0.7 alive applied: .*is now 10.9.0.8.*\n10.9.0.8 alive none: .*goes on as 10.9.0.7/,
      );

      await bed.put("10.9.0.8", { topic: "t", format: "json" });
      await bed.shows(/^10.9.0.7 absent.*\n10.9.0.8 alive applied: $/);
      bed.write("2");
      assert.deepEqual(await records(bed, "t", 2), [first, { ...first, ip: "10.9.0.8" }]);
    });

    for (const [at, kept] of [undefined, "0.0.0.0"].entries()) {
      test(`an agent without a network waits for its address; its folder has kept ${kept ?? "nothing"}`, async () => {
        await using bed = await LifeBed.open(STORE_HOST);
        const host = await newHost(bed);
        mkdirSync(bed.path("data"));
        if (kept) writeFileSync(bed.path("data/identity.json"), JSON.stringify({ version: 1, ip: kept }));
        await bed.put(`10.9.0.2${at}`, { topic: "t" });
        bed.write("1");
        const agent = await bed.startAgent({ ...host, config: AUTO });
        await agent.waitForLine("Cannot find this machine's address", PATIENCE);
        host.address("add", `10.9.0.2${at}`);
        await bed.arrives("t", ["1"]);
        await bed.shows(/^10.9.0.2. alive applied: $/);
      });
    }

    test("a store on the loopback gives no identity, until somebody puts a config under 127.0.0.1", async () => {
      await using bed = await LifeBed.open();
      // A bridge counts as an interface only while it has a card.
      await newHost(bed);
      await bed.startAgent({ config: AUTO });
      await bed.shows(/^10.9.0.1 alive none: $/);
      bed.write("1");
      await bed.put("127.0.0.1", { topic: "t" });
      await bed.arrives("t", ["1"]);
      await bed.shows(/^127.0.0.1 alive applied: It goes by 127.0.0.1/);
    });

    test("a clone reads on at the same offset under a new file id, and its accounts add up", async () => {
      await using bed = await LifeBed.open();
      await bed.put("web", { topic: "a", format: "json" });
      await bed.put("clone", { topic: "b", format: "json" });
      bed.write("1");
      const first = await bed.startAgent({ within: withMachineId("aa") });
      await records(bed, "a", 1);
      await first.stop();
      cpSync(bed.path("data"), bed.path("cloned"), { recursive: true });
      bed.write("2");
      await bed.startAgent({ within: withMachineId("aa") });
      const clone = await bed.startAgent({
        within: withMachineId("bb"),
        config: { ip: "clone", dataDir: bed.path("cloned") },
      });
      const [[before, after], [cloned]] = [await records(bed, "a", 2), await records(bed, "b", 1)];
      assert.equal(after?.id, before?.id);
      assert.notEqual(cloned?.id, before?.id);
      await bed.shows(
        /^clone alive applied: Its data folder comes from another machine.*\nweb alive applied: $/,
      );
      await clone.stop();
      await checkWritten(nodeDisk, bed.path("cloned/checkpoints"));
    });

    test("a second container is refused the data folder, and gets it when the first is killed", async () => {
      await using bed = await LifeBed.open();
      const within = ["unshare", "--net", "--pid", "--fork", "--mount-proc", "--kill-child"];
      const first = await bed.startAgent({ within });
      await first.waitForLine("agent started", PATIENCE);
      assert.equal(await isFolderLocked(bed.path("data")), true);
      const second = await bed.startAgent({ within });
      assert.match(
        await second.waitForLine(/agent started|is using it/, PATIENCE),
        /a process in another container is using it/,
      );
      assert.equal((await second.exited).code, 1);
      await first.kill();
      await (await bed.startAgent({ within })).waitForLine("agent started", PATIENCE);
    });
  });
});
