import assert from "node:assert/strict";
import { createHmac } from "node:crypto";
import { once } from "node:events";
import { appendFileSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { createServer } from "node:http";
import { type AddressInfo, connect } from "node:net";
import { dirname, join } from "node:path";
import { test } from "node:test";
import { encodeTailQuery } from "../../../conf/fleet/tail-query.ts";
import { AGENT_IP, CONFIG_KEY, openClient, startAgent, startLogstore } from "../../support/harness.ts";
import { eventually, freePort, runBin, temporaryFolder } from "../../support/process.ts";
import { logctl } from "../../unit/ctl/run-logctl.ts";

const KEY = "6f1c0e5a9b7d42c38e0a1f5b6c7d8e9f";
const EMAIL = "ann@example.com";
const HASH = `hmac:${createHmac("sha256", KEY).update(EMAIL).digest("hex").slice(0, 32)}`;
const REDACT = [
  { preset: "email", hash: true },
  { pattern: "password=(?P<value>\\S+)", group: "value", name: "login" },
  { pattern: "pin=\\d+", name: "login" },
  { pattern: "never" },
];
const LONG_WAIT = { timeoutMs: 60_000 };
const soon = () => ({ signal: AbortSignal.timeout(LONG_WAIT.timeoutMs) });

/** Returns the folder. */
function folderWith(files: Readonly<Record<string, string>>): string {
  const folder = temporaryFolder("redaction");
  for (const [name, text] of Object.entries(files)) writeFileSync(join(folder, name), text);
  return folder;
}

function textUnder(folder: string): string {
  return readdirSync(folder, { recursive: true, withFileTypes: true })
    .flatMap((one) => (one.isFile() ? readFileSync(join(one.parentPath, one.name), "latin1") : []))
    .join("\n");
}

test("an agent hashes with its key, counts matches, and hides a secret that a restart cuts", async () => {
  await using store = await startLogstore();
  await using client = openClient(store.endpoint);
  const { endpoint } = store;
  const out = temporaryFolder("out");
  const keyFile = join(folderWith({ key: `${KEY}\n` }), "key");
  await using agent = await startAgent({
    endpoint,
    sink: { type: "file", path: out },
    more: { redaction: { keyFile } },
  });
  const [path, port] = [join(agent.logs, "a.log"), await freePort()];
  const shipped = (topic: string) => readFileSync(join(out, `${topic}.log`), "utf8");
  const metrics = async () => (await fetch(`http://${agent.http}/metrics`)).text();
  const counts = async (topic: string) =>
    [
      ...(await metrics()).matchAll(
        /^logagent_redactions_total\{entry=".+",topic="(\w+)",rule="(\w+)"\} (\d+)$/gm,
      ),
    ]
      .filter((match) => match[1] === topic)
      .map(([, , rule, count]) => `${rule} ${count}`);
  const status = async () => String((await client.get(`/logagent/${AGENT_IP}/status`, soon())).kv?.value);

  writeFileSync(path, "");
  await eventually(async () => assert.match(await status(), /"hasHashKey":true/), LONG_WAIT);
  const entries = [
    { path, topic: "app", from: "beginning", partialLineTimeoutMs: 100, redact: REDACT },
    { syslog: { listen: `tcp://127.0.0.1:${port}` }, topic: "sys", format: "raw", redact: REDACT },
  ];
  const put = await logctl(["put", CONFIG_KEY, JSON.stringify(entries)], { endpoint });
  assert.equal(put.code, 0, put.stderr);
  await eventually(
    async () => assert.deepEqual(await counts("app"), ["email 0", "login 0", "3 0"]),
    LONG_WAIT,
  );

  let tailed = "";
  const viewer = createServer((request, response) => {
    response.flushHeaders();
    request.on("data", (chunk: Buffer) => (tailed += chunk.toString())).on("error", () => undefined);
  });
  using _viewer = { [Symbol.dispose]: () => viewer.close().closeAllConnections() };
  await once(viewer.listen(0, "127.0.0.1"), "listening");
  const url = `http://127.0.0.1:${(viewer.address() as AddressInfo).port}`;
  const lease = (await client.leaseGrant(600, soon())).id;
  const query = encodeTailQuery({ path, url, id: "1f" });
  const connected = once(viewer, "request", soon());
  await client.put(`/logagent/${AGENT_IP}/questions/1`, query, { ...soon(), lease });
  await connected;

  appendFileSync(path, `to ${EMAIL} pin=8642 password=hunter2\n`);
  const first = `to ${HASH} *** password=***`;
  await eventually(async () => {
    assert.equal(shipped("app"), `${first}\n`);
    assert.ok(tailed.includes(first), tailed);
    assert.deepEqual(await counts("app"), ["email 1", "login 2", "3 0"]);
  }, LONG_WAIT);

  const sender = await eventually(async () => {
    const socket = connect(port, "127.0.0.1");
    await once(socket, "connect");
    return socket;
  }, LONG_WAIT);
  sender.end(`<13>Jan  1 00:00:00 web app: to ${EMAIL}\n`);
  await eventually(async () => {
    assert.equal(shipped("sys"), `<13>Jan  1 00:00:00 web app: to ${HASH}\n`);
    assert.deepEqual(await counts("sys"), ["email 1", "login 0", "3 0"]);
  }, LONG_WAIT);

  appendFileSync(path, "retry password=correct");
  await eventually(() => assert.match(shipped("app"), /retry/), LONG_WAIT);
  const firstRun = agent.running();
  await firstRun.stop();
  appendFileSync(path, `horse by ${EMAIL}\n`);
  await agent.restart();
  await eventually(() => assert.match(shipped("app"), / by /), LONG_WAIT);
  assert.deepEqual(shipped("app").split("\n"), [first, "retry ***", `*** by ${HASH}`, ""]);

  const seen = [tailed, await status(), await agent.tasks(), await metrics(), firstRun.output()];
  await agent.running().stop();
  const everything = [...seen, agent.running().output(), textUnder(out)].join("\n");
  for (const secret of [KEY, EMAIL, "hunter2", "pin=8642", "correct", "horse"])
    assert.ok(!everything.includes(secret), secret);
  assert.ok(!textUnder(join(dirname(agent.configFile), "data")).includes(KEY));
});

test("logagent run, check and doctor name a key file that is unusable", async () => {
  const config = {
    ip: "a",
    http: "off",
    dataDir: "data",
    sink: { type: "stdout" },
    collect: [],
    redaction: { keyFile: "key" },
  };
  const folder = folderWith({ "agent.yaml": JSON.stringify(config), key: "hunter2\n" });
  for (const command of ["run", "check", "doctor"]) {
    const { code, stdout, stderr } = await runBin("logagent", [
      command,
      "--config",
      join(folder, "agent.yaml"),
    ]);
    assert.notEqual(code, 0, command);
    assert.match(stdout + stderr, /redaction\.keyFile[\s\S]*the\s+key\s+has\s+7\s+bytes/, command);
    assert.doesNotMatch(stdout + stderr, /hunter2/, command);
  }
});

test("logagent check rejects a rule with a hash if the agent has no key", async () => {
  const config = { collect: [{ path: "/var/log/a.log", topic: "t", redact: REDACT }] };
  const cwd = folderWith({ "agent.yaml": JSON.stringify(config) });
  const { code, stderr } = await runBin("logagent", ["check", "--config", "agent.yaml"], { cwd });
  assert.notEqual(code, 0);
  assert.match(stderr, /"redact\[0\].hash" needs a key: set redaction.keyFile/);
});

test("logagent preview hashes with the key of --config, and counts the matches in the shipped records", async () => {
  const cwd = folderWith({
    "agent.yaml": JSON.stringify({ allow: ["*.log"], redaction: { keyFile: "key" } }),
    key: KEY,
    "a.log": `to=${EMAIL} pin=1\nlevel=debug to=${EMAIL}\n`,
  });
  const entry = {
    parse: { preset: "logfmt" },
    excludeWhen: [{ level: "debug" }],
    dropFields: ["card"],
    redact: REDACT,
  };
  const preview = (...flags: string[]) =>
    runBin("logagent", ["preview", "a.log", "--entry", JSON.stringify(entry), ...flags], { cwd });
  for (const flags of [[], ["--explain"]]) {
    const { stdout, stderr } = await preview("--config", "agent.yaml", ...flags);
    assert.ok(stdout.includes(`"to":"${HASH}"`), stdout + stderr);
    assert.deepEqual(stderr.match(/(?<=^redact rule ).*/gm), [
      "email: 1 match",
      "login: 0 matches",
      "login: 1 match",
      "3: 0 matches",
    ]);
    assert.match(stderr, /^warning: .*"parse.omitUnparsed"/m);
    assert.doesNotMatch(stderr, /hashes are shown/);
  }
  const { stdout, stderr } = await preview();
  assert.ok(stdout.includes('"to":"***"'), stdout);
  assert.match(stderr, /hashes are shown as the rule's replacement/);
});
