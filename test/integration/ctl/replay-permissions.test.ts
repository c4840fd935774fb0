/** Replays on a store with authentication, with the roles of docs/reference/store-access.md. */
import assert from "node:assert/strict";
import { existsSync, readFileSync, symlinkSync, writeFileSync } from "node:fs";
import path from "node:path";
import { after, test } from "node:test";
import { parse } from "yaml";
import { namedBlocks } from "../../install/packages/doc-blocks.ts";
import { startLogstore } from "../../support/etcd/logstore.ts";
import { startAgent } from "../../support/harness.ts";
import { eventually, temporaryFolder } from "../../support/process.ts";
import { logctl } from "../../unit/ctl/run-logctl.ts";

const WAIT = { timeoutMs: 60_000 };
const stack = new AsyncDisposableStack();
after(() => stack.disposeAsync());
const { endpoint } = stack.use(
  await startLogstore({ folder: temporaryFolder("store"), args: ["--bcrypt-cost=4"] }),
);

/** Runs commands as a user. The arguments in `line` are separated by spaces. */
function login(name: string, password = "pw") {
  const run = async (line: string, { stdin = "", signal = AbortSignal.timeout(WAIT.timeoutMs) } = {}) => {
    const result = await logctl([`--user=${name}:${password}`, ...line.split(" ")], {
      endpoint,
      stdin,
      signal,
    });
    return { ...result, stdout: String(result.stdout) };
  };
  const ok = async (line: string, stdin = "") => {
    const { code, stdout, stderr } = await run(line, { stdin });
    assert.equal(code, 0, `${line}: ${stdout}${stderr}`);
    return stdout;
  };
  const denied = async (line: string, message: RegExp) => {
    const { code, stderr } = await run(line);
    assert.match(stderr, message);
    assert.equal(code, 1);
  };
  return { run, ok, denied, json: async (line: string) => JSON.parse(await ok(`${line} -w json`)) };
}

/** Each grant is a permission type and a prefix. */
async function addUser(name: string, ...grants: string[]) {
  await root.ok(`user add ${name}:pw`);
  await root.ok(`role add ${name}`);
  for (const grant of grants) await root.ok(`role grant-permission ${name} ${grant} --prefix`);
  await root.ok(`user grant-role ${name} ${name}`);
  return login(name);
}

const root = login("root");
await root.ok("user add root:pw");
await root.ok("auth enable");
const PREFIXES = ["/logagent/", "/.logagent/rollouts/logagent/", "/.logagent/replays/logagent/"];
const operator = await addUser("ann", ...PREFIXES.map((prefix) => `readwrite ${prefix}`));
const viewer = await addUser("bob", ...PREFIXES.map((prefix) => `read ${prefix}`));

const enrolled = parse(await root.ok("fleet enroll --ip web1"));
const out = temporaryFolder("out");
const { logs } = stack.use(await startAgent({ endpoint, sink: { type: "file", path: out }, more: enrolled }));
const line = (text: string) => `${new Date(Date.now() - 60_000).toISOString()} ${text}\n`;
writeFileSync(`${logs}/app.log.1`, line("rotated"));
writeFileSync(`${logs}/app.log`, line("live"));
const entry = { path: `${logs}/*.log`, topic: "app", excludePaths: [`${logs}/private.log`, `${logs}/*.3`] };
await operator.ok("put /logagent/web1/collect_config", JSON.stringify([entry]));
await eventually(() => assert.ok(delivered("app").includes("live")), WAIT);

function delivered(topic: string): string[] {
  const file = path.join(out, `${topic}.log`);
  return existsSync(file) ? (readFileSync(file, "utf8").match(/(?<=Z ).+/g) ?? []).sort() : [];
}

async function replayKeys(): Promise<string[]> {
  return (await root.ok("get / --prefix --keys-only")).split("\n").filter((key) => key.includes("replay"));
}

test("an operator starts, follows and cancels replays, and a viewer only sees them", async () => {
  const done = await operator.json("replay --host web1 --since 1h --topic again --wait");
  assert.partialDeepStrictEqual(done, { state: "done", user: "ann", records: 2 });
  assert.deepEqual(delivered("again"), ["live", "rotated"]);

  const { id } = await operator.json("replay --host offline1 --since 1h");
  await viewer.denied(`replay cancel ${id}`, /canceling a replay requires write permission/);
  assert.partialDeepStrictEqual(await viewer.json("replay status"), { id, state: "running" });
  await operator.ok(`replay cancel ${id}`);
  assert.partialDeepStrictEqual(await viewer.json("replay history"), [
    { state: "done" },
    { state: "canceled" },
  ]);
});

test("no host gets or loses a request unless the user may change the config of every host", async () => {
  const history = "readwrite /.logagent/replays/logagent/";
  const asker = await addUser("asker", "read /logagent/", "readwrite /logagent/web1/questions/", history);
  const owner = await addUser("owner", "read /logagent/", "readwrite /logagent/db", history);
  const agent = login(enrolled.store.username, enrolled.store.password);
  // More hosts than fit into one transaction. The forbidden one comes last.
  const hosts = `${Array.from({ length: 130 }, (_, n) => `db${n}`)},web1`;
  const { id } = await operator.json(`replay --host ${hosts} --since 3h --until 2h`);
  const before = await replayKeys();
  for (const user of [viewer, asker, owner, agent])
    await user.denied("replay --host web1 --since 1h", /a replay requires write permission/);
  await owner.denied(`replay --host ${hosts} --since 1h`, /a replay requires write permission/);
  await owner.denied(`replay cancel ${id}`, /canceling a replay requires write permission/);
  await agent.denied("replay history", /requires read permission on \/\.logagent\/replays\/logagent\//);
  assert.deepEqual(await replayKeys(), before);
  await operator.ok(`replay cancel ${id}`);
});

test("a dry run needs only the host's status and queries", async () => {
  const user = await addUser("dry", "read /logagent/web1/status", "readwrite /logagent/web1/questions/");
  assert.partialDeepStrictEqual(await user.json("replay --host web1 --since 1h --dry-run"), [
    { fileCount: 2 },
  ]);
  await user.denied("replay --host db1 --since 1h --dry-run", /requires read permission on .*status/);
});

test("verify --drained works with the agent's own login", async () => {
  const agent = login(enrolled.store.username, enrolled.store.password);
  assert.equal(await agent.ok("verify --host web1 --drained"), "web1: drained\n");
});

test("a replay reads neither a symlink to outside of allow nor an excluded file", async () => {
  const outside = path.join(temporaryFolder("outside"), "other.log");
  writeFileSync(outside, line("outside"));
  symlinkSync(outside, `${logs}/app.log.2`);
  writeFileSync(`${logs}/private.log`, line("excluded"));
  writeFileSync(`${logs}/private.log.1`, line("rotated file of an excluded log"));
  const { stdout } = await operator.run("replay --host web1 --since 1h --topic guarded --wait");
  assert.deepEqual(delivered("guarded"), ["live", "rotated"], stdout);
});

test("a replay skips an excluded rotated file that was never shipped", async () => {
  writeFileSync(`${logs}/app.log.3`, line("excluded rotated file"));
  await operator.run("replay --host web1 --since 1h --topic skipped --wait");
  assert.deepEqual(delivered("skipped"), ["live", "rotated"]);
});

test("the keys of a replay are not taken for settings or hosts", async () => {
  const readExport = async () => {
    const { stdout, ...rest } = await operator.run("export");
    return { ...rest, stdout: stdout.replace(/^revision: \d+\n/, "") };
  };
  const exported = await readExport();
  const { id } = await operator.json("replay --host web1,ghost,retired --since 3h --until 2h");
  const keys = await replayKeys();
  assert.deepEqual(await readExport(), exported);
  assert.deepEqual(
    (await operator.json("agents")).map(({ agent }: { agent: string }) => agent),
    ["web1"],
  );
  await operator.ok("plan -f - --prune --exit-code", exported.stdout);

  const config = JSON.stringify([{ path: "/var/log/a.log", topic: "a" }]);
  await operator.ok("put /logagent/retired/collect_config", config);
  await operator.ok("apply -f - --prune", exported.stdout);
  assert.equal(await operator.ok("get /logagent/retired/collect_config"), "");
  assert.deepEqual(await replayKeys(), keys);

  for (const key of [`collect_config.replays/${id}`, `questions/replay-${id}`]) {
    const value = (await operator.ok(`get /logagent/retired/${key} --print-value-only`)).trim();
    const put = await operator.run(`put /logagent/retired/${key}`, { stdin: value });
    assert.deepEqual(put, { code: 0, stdout: "OK\n", stderr: "" });
  }
  await operator.ok("del --prefix /logagent/retired/");
  const hosts = [
    { agent: "ghost", state: "waiting" },
    { agent: "retired", state: "failed" },
    { agent: "web1", state: "done" },
  ];
  await eventually(
    async () => assert.partialDeepStrictEqual(await viewer.json("replay status"), { hosts }),
    WAIT,
  );
  assert.partialDeepStrictEqual(await operator.json(`replay cancel ${id}`), { state: "canceled" });
});

test("a rollout controller with the operator role finishes a detached rollout", async () => {
  const stop = new AbortController();
  const controller = operator.run("rollout controller", stop);
  try {
    const fleet = { groups: { all: { collect: [{ path: `${logs}/new.txt`, topic: "new" }] } } };
    writeFileSync(`${logs}/new.txt`, line("new"));
    await operator.ok("apply -f - --steps 50%,100% --bake 1s --detach", JSON.stringify(fleet));
    await eventually(
      async () => assert.match(await viewer.ok("get /logagent/groups/all/collect_config"), /new\.txt/),
      WAIT,
    );
  } finally {
    stop.abort();
  }
  const { stdout, stderr } = await controller;
  assert.doesNotMatch(stdout + stderr, /denied/);
});

test("the guide's role for a group's owner changes that group and nothing else", async () => {
  const { role } = namedBlocks("docs/reference/store-access.md", "Group owners", ["role"]);
  for (const command of role.trim().split("\n")) await root.ok(command.replace("logctl ", ""));
  const owner = await addUser("shop-team");
  await root.ok("user grant-role shop-team shop-owner");
  await owner.ok("put /logagent/groups/shop/collect_config []");
  for (const key of [
    "groups/db/collect_config",
    "groups/shop2/collect_config",
    "groups/all/rollout",
    "web1/groups",
  ])
    await owner.denied(`put --force /logagent/${key} []`, /permission denied/);
});
