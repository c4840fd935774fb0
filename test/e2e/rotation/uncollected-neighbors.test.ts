// logrotate rotates a whole directory, but the entry collects only some of its logs.
import assert from "node:assert/strict";
import { test } from "node:test";
import { start } from "./stalled-agent.ts";

const write = (n: number) =>
  `echo ${n} >> app.log; echo secret ${n} >> app-debug.log; echo secret ${n} >> db.log; sleep 0.03`;
const rotate = "logrotate --force --state /dev/null conf; sleep 0.03";
const excludePaths = ["/**/app-debug.log", "/**/db.log"];

for (const [options, entry] of [
  ["create; extension .log; compress", { path: "app.log" }],
  ["create; extension .log; compress; olddir old", { path: "app.log" }],
  ["create; extension .log; compress; olddir old", { path: "app.log", rotated: "old/*" }],
  ["create; extension .log; compress; olddir old", { path: "*.log", rotated: "old/*", excludePaths }],
  ["copytruncate; extension .log; olddir old", { path: "app.log", rotated: "old/*" }],
  ["nocreate; extension .log; olddir old", { path: "*.log", excludePaths }],
  ["nocreate; olddir old", { path: "*.log", excludePaths }],
  ["nocreate; compress; olddir old", { path: "*.log", excludePaths }],
] as const)
  test(`with ${options}, ${JSON.stringify(entry)} neither ships nor reports the other logs after a stop`, async (t) => {
    const conf = `$PWD/*.log {; rotate 4; ${options}; }`.replaceAll("; ", "\n");
    const agent = await start(t, {
      entries: [entry],
      before: `mkdir old; echo "${conf}" > conf; touch quiet.log; ${write(1)}`,
    });
    await agent.run(rotate);
    await agent.run(write(2), { polls: 20 });
    await agent.runWhileStopped(`sleep 0.03; ${write(3)}; ${rotate}; ${write(4)}`);
    assert.deepEqual(agent.lines(), ["1", "2", "3", "4"]);
    assert.deepEqual(agent.warnings(), []);
  });

for (const isPolled of [false, true])
  test(`the log that logrotate has just created beside a compressed one raises no alarm${isPolled ? ", without inotify" : ""}`, async (t) => {
    const agent = await start(t, {
      entries: [{ path: "app.log" }],
      isPolled,
      before: `printf "$PWD/*.log {\nrotate 4\ncreate\ncompress\n}\n" > conf; echo x > access.log; ${write(1)}`,
    });
    await agent.run(rotate, { polls: 20 });
    assert.deepEqual([agent.lines(), agent.warnings()], [["1"], []]);
  });

const twoRotations = (first: string, second: string) =>
  `sleep 0.05; ${first}; echo 2 > current.log; sleep 0.05; ${second}; sleep 0.05; echo 3 > current.log`;

test("`rotated` ships previous.1.log, although previous.log is beside the log", async (t) => {
  const agent = await start(t, {
    entries: [{ path: "current.log", rotated: "previous*" }],
    before: "echo 0 > current.log",
  });
  const shift =
    "mv previous.1.log previous.2.log; mv previous.log previous.1.log; mv current.log previous.log";
  await agent.runWhileStopped(
    twoRotations(
      "mv current.log previous.1.log; echo 1 > current.log; sleep 0.05; mv current.log previous.log",
      shift,
    ),
  );
  assert.deepEqual(agent.lines(), ["0", "1", "2", "3"]);
});

for (const [name, before] of Object.entries({
  "a directory": "mkdir app.log",
  "a link to the log": "ln -s current.log app.log",
}))
  test(`an unseen file that is saved as app.1.log is a possible loss if app.log is ${name}`, async (t) => {
    const agent = await start(t, {
      entries: [{ path: "current.log" }],
      before: `echo 1 > current.log; ${before}`,
    });
    await agent.runWhileStopped(twoRotations("mv current.log current.log.1", "mv current.log app.1.log"));
    assert.deepEqual([agent.lines(), agent.lostPaths()], [["1", "3"], ["current.log"]]);
  });

for (const [entry, first, second, isShipped] of [
  [
    { path: "*.log", rotated: "*.*.log", excludePaths: ["/**/*.?.log"] },
    "current.2.log",
    "current.1.log",
    true,
  ],
  [
    { path: "**/*.log", rotated: "done/*", excludePaths: ["/**/done/"] },
    "done/current.1.log",
    "done/current.2.log",
    false,
  ],
  [
    { path: "*.log", rotated: "*-*.log", excludePaths: ["/**/*-*.log"] },
    "current-ab.log",
    "current-cd.log",
    false,
  ],
  [
    { path: "current*", rotated: "current-*", excludePaths: ["/**/*.txt"] },
    "current-a.txt",
    "current-b.txt",
    false,
  ],
] as const)
  test(`the excluded ${second} that \`rotated\` matches is ${isShipped ? "shipped" : "a possible loss"}`, async (t) => {
    const agent = await start(t, {
      entries: [{ ...entry, excludePaths: [...entry.excludePaths] }],
      before: "mkdir done; echo 1 > current.log",
    });
    await agent.runWhileStopped(twoRotations(`mv current.log ${first}`, `mv current.log ${second}`));
    await agent.runWhileStopped("touch other");
    const expected = isShipped ? [["1", "2", "3"], []] : [["1", "3"], ["current.log"]];
    assert.deepEqual([agent.lines(), agent.lostPaths()], expected);
  });

test("an excluded log is not shipped, although it is named like a rotated file and `rotated` matches it", async (t) => {
  const entries = [{ path: "*.log", rotated: "redis-*.log", excludePaths: ["/**/redis-6380.log"] }];
  const agent = await start(t, { entries, before: "echo 1 > redis.log" });
  await agent.runWhileStopped(
    "sleep 0.05; mv redis.log redis-1.log; echo 2 > redis.log; echo secret > redis-6380.log",
  );
  assert.deepEqual([agent.lines(), agent.losses()], [["1", "2"], []]);
});

test("`rotated` ships an empty log's copy in an excluded olddir, but not the rotated file of an excluded directory's log", async (t) => {
  const entries = [{ path: "**/*.log*", rotated: "*/*", excludePaths: ["/**/old/", "/**/pay/"] }];
  const agent = await start(t, { entries, before: "mkdir old pay; touch app.log pay/app.log" });
  await agent.runWhileStopped(
    "sleep 0.05; echo 1 >> app.log; cp app.log old/app.log.1; echo secret > pay/app.log.1; sleep 0.05; echo 2 > app.log",
  );
  assert.deepEqual([agent.lines(), agent.losses()], [["1", "2"], []]);
});
