import assert from "node:assert/strict";
import path from "node:path";
import { test } from "node:test";
import { numbered, PATIENT, startFleet, textOf, writeLines } from "../../e2e/history/fixture.ts";
import { RELEASES } from "../../integration/upgrade/fixture.ts";
import { eventually, run } from "../../support/process.ts";
import { checkOut } from "../../support/release.ts";
import { Server } from "./groups-fixture.ts";

test("replay and verify work from 0.3.0 on and report earlier agents as too old, as watermark does before 0.5.0, all keep shipping, and the released logctl still works", async () => {
  await using stack = new AsyncDisposableStack();
  const [fleet, folders] = await Promise.all([startFleet(), Promise.all(RELEASES.map(checkOut))]);
  const { brokers, store, ctl, json } = stack.use(fleet);
  const [topic, ids] = [await fleet.topic(), ["old1", "old2", "old3", "old4", "old5", "today"]];
  const servers = await Promise.all(
    ids.map(async (ip, index) => {
      const server = stack.use(new Server({ ip, store: { endpoints: [store.endpoint] }, sink: { brokers } }));
      await ctl("put", `/logagent/${ip}/groups`, "web");
      await ctl("put", `/logagent/${ip}/collect_config`, server.list({ app: topic }));
      await server.start(folders[index]);
      return server;
    }),
  );
  const expected: string[] = [];
  const ship = async (when: string) => {
    for (const [index, server] of servers.entries()) {
      const lines = numbered(0, 2, (n) => `${ids[index]} ${when} ${n}`);
      writeLines(server.pathOf("app"), lines);
      expected.push(...lines);
    }
    assert.deepEqual((await fleet.records(topic, expected.length)).map(textOf).sort(), expected.sort());
  };
  await ship("before");

  const selection = ["--group", "web", "--since", "1h"];
  const tooOld = (fields: object) => ids.slice(0, 2).map((agent) => ({ agent, ...fields }));
  const able = (fields: object) => ids.slice(2).map((agent) => ({ agent, ...fields }));
  await eventually(async () => {
    assert.partialDeepStrictEqual(await json("verify", ...selection, "--brokers", `${brokers}`), {
      code: 3,
      hosts: [
        ...tooOld({ result: "unknown", unknown: ["its agent is too old: upgrade it"] }),
        ...able({ result: "complete", files: [{ records: 2 }] }),
      ],
    });
  }, PATIENT);
  assert.partialDeepStrictEqual(
    await json("replay", ...selection, "--topic", await fleet.topic(), "--wait"),
    {
      code: 1,
      hosts: [...able({ state: "done", records: 2 }), ...tooOld({ state: "too old" })],
    },
  );
  await eventually(async () => {
    const { code, hostCount, hosts } = await json("watermark", "--topic", topic);
    assert.deepEqual([code, hostCount], [3, ids.length]);
    assert.deepEqual(
      hosts.map(({ agent, result, cause }: Record<string, string>) => [agent, result, cause]),
      ids.slice(0, 4).map((agent) => [agent, "unknown", "its agent is too old: upgrade it"]),
    );
  }, PATIENT);
  await ship("between");
  // An agent that is offline gets a request, whatever its version.
  for (const server of servers.slice(0, -1)) await server.stop();
  assert.equal((await ctl("replay", ...selection, "--topic", await fleet.topic())).code, 0);
  const { id } = await json("replay", "--withheld", "--host", "old3", "--since", "1h");
  await Promise.all(folders.map((folder, index) => servers[index]?.start(folder)));
  // 0.3.0 must not take it for a replay of every line.
  assert.partialDeepStrictEqual(await json("replay", "status", id, "--wait"), {
    code: 1,
    hosts: [{ state: "failed", records: 0 }],
  });
  await ship("after");
  const withheld = await json("replay", "--withheld", ...selection, "--wait");
  assert.deepEqual(
    withheld.hosts.map(({ state }: { state: string }) => state),
    ["done", "done", "done", "too old", "too old", "too old"],
  );
  assert.partialDeepStrictEqual(await json("top"), {
    code: 0,
    hosts: { responded: 3, tooOld: ids.slice(0, 3) },
  });

  const keys = (await ctl("get", "/logagent/", "--prefix", "--keys-only")).stdout;
  assert.match(keys, /today\/collect_config\.replays\//);
  assert.match(keys, /today\/questions\/watermark/);
  const released = async (folder: string, ...args: string[]) => {
    const command = [path.join(folder, "ctl/bin.js"), "--endpoints", store.endpoint, ...args];
    const { code, stdout, stderr } = await run(process.execPath, command);
    assert.deepEqual(
      { code, stderr: stderr.replace(/^Replay \w+ started .*\n/, "") },
      { code: 0, stderr: "" },
    );
    return stdout;
  };
  for (const folder of folders) {
    const agents: { agent: string; state: string }[] = JSON.parse(
      await released(folder, "agents", "-w", "json"),
    );
    assert.deepEqual(
      agents.map(({ agent, state }) => [agent, state]),
      ids.map((id) => [id, "alive"]),
    );
  }
  // From 0.3.0 on, a released logctl verifies and replays what today's agent has shipped.
  const ofToday = ["--host", "today", "--since", "1h", "-w", "json"];
  for (const folder of folders.slice(2)) {
    const verified = await eventually(
      () => released(folder, "verify", ...ofToday, "--brokers", `${brokers}`),
      PATIENT,
    );
    assert.partialDeepStrictEqual(JSON.parse(verified), { hosts: [{ agent: "today", result: "complete" }] });
    const replayed = await released(folder, "replay", ...ofToday, "--topic", await fleet.topic(), "--wait");
    assert.partialDeepStrictEqual(JSON.parse(replayed), { state: "done", records: 6 });
  }
  // 0.1.0 has no `export`.
  const exported = JSON.parse(await released(folders[1]!, "export", "-w", "json"));
  const later = JSON.parse((await ctl("export", "-w", "json")).stdout);
  // The agents write to the store between the two commands.
  assert.ok(exported.revision > 0 && later.revision >= exported.revision);
  assert.deepEqual({ ...exported, revision: later.revision }, later);
  assert.deepEqual(Object.keys(exported.hosts), ids);
});
