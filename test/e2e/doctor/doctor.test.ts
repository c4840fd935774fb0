import assert from "node:assert/strict";
import { once } from "node:events";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { type AddressInfo, createServer } from "node:net";
import path from "node:path";
import { test } from "node:test";
import { gzipSync } from "node:zlib";
import { CHECKS } from "../../../logagent/doctor/checks/finding.ts";
import { startLogstore } from "../../support/harness.ts";
import { sharedKafka, uniqueTopic, withAdmin } from "../../support/kafka/broker.ts";
import { eventually, runBin } from "../../support/process.ts";
import { DoctorFixture, RUN } from "./doctor-fixture.ts";

test("logagent doctor detects a missing list and topic, changes nothing, and passes once they exist", async () => {
  await using store = await startLogstore();
  const kafka = await sharedKafka();
  const fixture = new DoctorFixture(store.endpoint);
  const topic = uniqueTopic("doctor");
  fixture.configure({ sink: { brokers: kafka.brokers } });

  const empty = await fixture.doctor();
  empty.all("skipped", "sources", "topics", "open-files", "inotify");
  writeFileSync(
    path.join(fixture.folder, "doctor-collect.json"),
    JSON.stringify([{ path: fixture.log("app.log"), topic }]),
  );
  await fixture.sh(empty.has("list", "failed", /no collect config/).commands, { EDITOR: "true" });

  const state = () => fixture.sh([`logctl --endpoints=${store.endpoint} get '' --prefix -w json`]);
  const before = await state();
  const missing = await fixture.doctor();
  assert.match(
    missing.has("topics", "failed", /does not exist/).commands.join(),
    /^kafka-topics.sh .* --create /,
  );
  assert.equal(await state(), before);
  assert.match(await fixture.logctl("lease", "list"), /found 0 leases/);
  assert.ok(!(await withAdmin(kafka.brokers, (admin) => admin.listTopics())).includes(topic));
  assert.ok(!existsSync(fixture.dataDir));

  await kafka.createTopic(topic);
  await using agent = await fixture.startAgent();
  await eventually(
    async () => assert.match(await fixture.logctl("get", "/logagent/web1/status"), /"applied"/),
    RUN,
  );
  // The first status may report that the agent is still waiting for the topic.
  await eventually(async () => (await fixture.doctor()).all("ok", "identity"), RUN);
  const healthy = await fixture.doctor();
  healthy.has("agent", "ok", new RegExp(`running as process ${agent.pid}$`));
  healthy.all("ok", ...CHECKS.filter((check) => !["agent", "clock", "disk"].includes(check)));
  healthy.has("clock", "ok", /of the clock of http:/);
  healthy.has("topics", "ok", /, writable$/);

  const twin = new DoctorFixture(store.endpoint);
  (await twin.doctor()).has("identity", "failed", new RegExp(`another agent .* process ${agent.pid} on `));

  await fixture.put([{ path: "/etc/passwd", topic }]);
  const refused = await fixture.doctor();
  refused.has(
    "list",
    "failed",
    /rejects \/logagent\/web1\/collect_config: .*allow.*last good config \(1 entry\)/,
  );
  refused.all("ok", "sources", "topics");

  // Allow the path in the config file, which the running agent has not reloaded.
  assert.match(refused.has("list", "failed").advice ?? "", /add it to allow in /);
  await eventually(
    async () => assert.match(await fixture.logctl("get", "/logagent/web1/status"), /"failed"/),
    RUN,
  );
  fixture.configure({ sink: { brokers: kafka.brokers }, allow: ["/etc/passwd"] });
  const stale = await fixture.doctor();
  stale.all("ok", "list");
  stale.has("identity", "failed", /the running agent rejected .*allow/);
});

test("logagent doctor warns about an empty list, only compressed files, and an .rpmsave config", async () => {
  await using store = await startLogstore();
  const fixture = new DoctorFixture(store.endpoint);
  await fixture.put([]);
  writeFileSync(`${fixture.configFile}.rpmsave`, "ip: web2\n");
  const empty = await fixture.doctor();
  empty.has("sources", "warning", /nothing is shipped/);
  empty.has("config", "warning", /agent\.yaml\.rpmsave/);

  writeFileSync(fixture.log("app.log.1.gz"), gzipSync("a line\n"));
  writeFileSync(fixture.log("web.log"), "");
  writeFileSync(fixture.log("web.log.1.gz"), gzipSync("a line\n"));
  await fixture.put(["app", "web"].map((topic) => ({ path: `${fixture.logs}/${topic}*`, topic })));
  const compressed = await fixture.doctor();
  compressed.has("sources", "warning", /app\*: only compressed files/);
  compressed.has("sources", "ok", /web\*: 2 files/);
});

test("logagent doctor prints commands that fix a user's permissions, and never prints a password", async () => {
  await using store = await startLogstore();
  const fixture = new DoctorFixture(store.endpoint);
  const root = { types: "of-root" };
  await fixture.put([]);
  await fixture.logctl("user", "add", "root:of-root");
  await fixture.logctl("user", "add", "web:a-good-secret");
  await fixture.logctl("auth", "enable");

  fixture.configure({ store: { username: "web", password: "a-wrong-secret" } });
  const wrong = await fixture.doctor();
  wrong.has("login", "failed", /authentication failed for user web/);
  wrong.all("ok", "store");
  wrong.all("skipped", "list", "identity");

  fixture.configure({ store: { username: "web", password: "a-good-secret" } });
  const bare = await fixture.doctor();
  await fixture.sh(
    bare.has("login", "failed", /user web lacks permission to read .* and 4 more/).commands,
    root,
  );
  const fixed = await fixture.doctor();
  fixed.all("ok", "login", "list", "identity");

  const revoke = "role revoke-permission logagent-web1 /logagent/web1/status";
  await fixture.logctl("--user=root:of-root", ...revoke.split(" "));
  (await fixture.doctor()).has("login", "failed", /lacks permission to write \/logagent\/web1\/status$/);

  writeFileSync(fixture.configFile, 'store:\n  password: "a-torn-secret\n  username: [web\n');
  const malformed = await fixture.doctor();
  malformed.all("failed", "config");
  malformed.all("skipped", "data", "store", "login", "sink", "disk");
  for (const report of [wrong, bare, fixed, malformed]) assert.doesNotMatch(report.printed, /-secret/);
});

test("logagent doctor times out on silent servers, and skips the checks that need them", async () => {
  await using silent = createServer((socket) => socket.on("error", () => undefined).resume());
  await once(silent.listen(0, "127.0.0.1"), "listening");
  const address = `127.0.0.1:${(silent.address() as AddressInfo).port}`;
  const fixture = new DoctorFixture(`http://${address}`);
  fixture.configure({ sink: { brokers: [address] } });
  const report = await fixture.doctor("--timeout", "2");
  report.has("store", "failed", /no response|no connection/);
  report.has("sink", "failed", /no response within 2 s/);
  report.all("skipped", "login", "list", "identity", "sources", "topics");
});

test("logagent doctor exits with 2 on a usage error, and the manual lists each of its checks", async () => {
  assert.equal((await runBin("logagent", ["doctor", "--timeout", "soon"])).code, 2);
  const manual = readFileSync(
    path.join(import.meta.dirname, "../../../docs/reference/diagnostics.md"),
    "utf8",
  );
  for (const check of CHECKS) assert.ok(manual.includes(`| \`${check}\` |`), check);
});
