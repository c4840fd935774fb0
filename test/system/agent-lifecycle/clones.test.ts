// The clones in these tests have the same machine ID, hardware ID and MAC addresses as the original.
import assert from "node:assert/strict";
import { mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import { suite, test } from "node:test";
import { nodeDisk } from "../../../base/fs/node-disk.ts";
import { checkWritten } from "../../simulation/file-input/written-accounts.ts";
import { TestJournal } from "../../support/journal.ts";
import { mustRun } from "../../support/namespace.ts";
import { eventually, freePort } from "../../support/process.ts";
import { callOptions, LifecycleFixture, LONG_WAIT } from "./lifecycle-fixture.ts";

interface Input {
  readonly entry: object;
  write(line: string): unknown;
}

const INPUTS = {
  async file(fixture) {
    return { entry: { path: fixture.path("log/a.log") }, write: (line) => fixture.write(line) };
  },
  // All entries have one boot ID, as in containers on one host.
  async journal(fixture) {
    const journal = new TestJournal(fixture.path("log/journal"));
    return { entry: { journal: { directory: journal.folder } }, write: (line) => journal.write([line]) };
  },
  async syslog() {
    const port = await freePort();
    const send = (line: string) =>
      new Promise<void>((resolve, reject) =>
        connect(port, "127.0.0.1").on("error", reject).end(`${line}\n`, resolve),
      );
    return {
      entry: { syslog: { listen: `tcp://127.0.0.1:${port}` } },
      write: (line) => eventually(() => send(line), LONG_WAIT),
    };
  },
} satisfies Record<string, (fixture: LifecycleFixture) => Promise<Input>>;

/** Runs the agent as `ip` until one more line has arrived, and returns the `pos` of that line. */
async function ship(fixture: LifecycleFixture, input: Input, ip: string, line: string): Promise<string> {
  const list = JSON.stringify([{ ...input.entry, topic: "t", format: "json" }]);
  await fixture.client.put(`/logagent/${ip}/collect_config`, list, callOptions());
  const before = fixture.lines("t").length;
  const written = input.write(line);
  const agent = await fixture.startAgent({ config: { ip } });
  await written;
  await eventually(() => assert.ok(fixture.lines("t").length > before), LONG_WAIT);
  await agent.stop();
  const records = fixture
    .lines("t")
    .slice(before)
    .map((text) => JSON.parse(text));
  assert.deepEqual(
    records.map((record) => record.line),
    [line],
  );
  return records[0].pos;
}

/** Returns a function that restores the data folder and the logs. The logs keep their inodes, as on a cloned disk. */
function takeImage(fixture: LifecycleFixture): () => void {
  mkdirSync(fixture.path("image"));
  mustRun("cp", "-a", fixture.path("data"), fixture.path("log"), fixture.path("image"));
  return () => {
    rmSync(fixture.path("data"), { recursive: true });
    mustRun("cp", "-a", fixture.path("image/data"), fixture.path("image/log"), fixture.folder);
  };
}

function idOf(pos: string): string | undefined {
  return pos.split(":")[0];
}

suite("clones that differ only in the agent ID", () => {
  for (const [name, open] of Object.entries(INPUTS)) {
    test(`never share a pos, and repeat nothing: ${name}`, async () => {
      await using fixture = await LifecycleFixture.open();
      const input = await open(fixture);
      await ship(fixture, input, "web1", "in the image");
      const restore = takeImage(fixture);
      const positions: string[] = [];
      for (const ip of ["web1", "web2", "web3"]) {
        restore();
        positions.push(await ship(fixture, input, ip, `on ${ip}`));
      }
      assert.equal(new Set(positions).size, 3, positions.join());
    });
  }

  test("keep their new IDs across restarts", async () => {
    await using fixture = await LifecycleFixture.open();
    for (const open of [INPUTS.file, INPUTS.journal]) {
      const input = await open(fixture);
      await ship(fixture, input, "web1", "one");
      const renewed = await ship(fixture, input, "web2", "two");
      assert.equal(idOf(await ship(fixture, input, "web2", "three")), idOf(renewed));
    }
    await checkWritten(nodeDisk, fixture.path("data/checkpoints"));
  });

  test("are detected if the image is from an older agent, which stored no owner", async () => {
    await using fixture = await LifecycleFixture.open();
    const input = await INPUTS.file(fixture);
    const first = await ship(fixture, input, "web1", "in the image");
    // 0.1.0 has no identity file if `ip:` is set.
    rmSync(fixture.path("data/identity.json"));
    const restore = takeImage(fixture);
    assert.equal(idOf(await ship(fixture, input, "web1", "on web1")), idOf(first));
    restore();
    assert.notEqual(idOf(await ship(fixture, input, "web2", "on web2")), idOf(first));
  });

  test("renew their IDs again after a crash between writing the checkpoints and the identity", async () => {
    await using fixture = await LifecycleFixture.open();
    const input = await INPUTS.file(fixture);
    const first = await ship(fixture, input, "web1", "one");
    const identity = readFileSync(fixture.path("data/identity.json"));
    const second = await ship(fixture, input, "web2", "two");
    writeFileSync(fixture.path("data/identity.json"), identity);
    const third = await ship(fixture, input, "web2", "three");
    assert.equal(new Set([first, second, third].map(idOf)).size, 3);
    await checkWritten(nodeDisk, fixture.path("data/checkpoints"));
  });
});
