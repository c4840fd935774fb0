import assert from "node:assert/strict";
import { appendFileSync, readFileSync, renameSync, statSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import path from "node:path";
import { after, suite, test } from "node:test";
import { hostKeys } from "../../../conf/fleet/keys.ts";
import { tailPermissionKey } from "../../../conf/fleet/tail-query.ts";
import type { HostView, TailMessage } from "../../../console/protocol/host.ts";
import { FleetCaches } from "../../../console/server/fleet/fleet-cache.ts";
import { fleetModule } from "../../../console/server/fleet/fleet-module.ts";
import { hostModule } from "../../../console/server/host/host-module.ts";
import { ApiError } from "../../../console/server/http/api-error.ts";
import type { Feed } from "../../../console/server/http/module.ts";
import { agentPermissions } from "../../../ctl/fleet/enroll.ts";
import { StoreClient } from "../../../store/client/client.ts";
import { prefixEnd } from "../../../store/client/key-range.ts";
import type { Permission } from "../../../store/client/types.ts";
import { LONG_TIMEOUT } from "../../e2e/console/harness/harness.ts";
import { openClient, startAgent, startLogstore } from "../../support/harness.ts";
import { TestJournal } from "../../support/journal.ts";
import { eventually, freePort, temporaryFolder } from "../../support/process.ts";
import { PREFIX, serve, Viewer } from "../../unit/console/server/host/fixture.ts";
import { statusOf } from "../../unit/ctl/fleet/status-fixture.ts";

const stack = new AsyncDisposableStack();
after(() => stack.disposeAsync());
const call = { signal: new AbortController().signal };
const password = "a password";
const { endpoint } = stack.use(await startLogstore());

const below = (type: Permission["type"], folder: string) => {
  return { type, key: Buffer.from(folder), rangeEnd: prefixEnd(Buffer.from(folder)) };
};
const LINES: Permission = {
  type: "READ",
  key: Buffer.from(tailPermissionKey(PREFIX, "web")),
  rangeEnd: Buffer.alloc(0),
};

async function addUser(
  admin: StoreClient,
  user: string,
  permissions: readonly Permission[],
): Promise<StoreClient> {
  await admin.auth.userAdd(user, { ...call, password });
  await admin.auth.roleAdd(user, call);
  for (const permission of permissions) await admin.auth.roleGrantPermission(user, permission, call);
  await admin.auth.userGrantRole({ user, role: user }, call);
  return stack.use(StoreClient.create({ endpoints: [endpoint], credentials: { user, password } }));
}

const nobody = stack.use(openClient(endpoint));
const root = await addUser(nobody, "root", []);
const operator = await addUser(nobody, "operator", [below("READWRITE", `${PREFIX}/`), LINES]);
const reader = await addUser(nobody, "reader", [below("READ", `${PREFIX}/web/`), LINES]);
await addUser(
  nobody,
  "agent",
  ["web", "db"].flatMap((ip) => agentPermissions(hostKeys(PREFIX, ip))),
);
await nobody.auth.enable(call);

const logs = temporaryFolder("logs");
const out = temporaryFolder("out");
const [app, slow, typo] = [`${logs}/app.log`, `${logs}/slow.log`, `${logs}/typo.log`];
const journal = new TestJournal(`${logs}/journal`);
const port = await freePort();
const redact = [{ pattern: "card=\\d+", replacement: "card=***" }];
const ownList = [
  { path: app, topic: "app", redact, exclude: ["debug"] },
  { path: typo, topic: "app" },
  { journal: { directory: journal.folder, name: "cron" }, topic: "cron", format: "raw", redact },
  { syslog: { listen: `tcp://127.0.0.1:${port}` }, topic: "net", format: "raw", redact },
];
const put = (name: string, value: unknown) => root.put(`${PREFIX}/${name}`, JSON.stringify(value), call);
const numbered = (count: number) => Array.from({ length: count }, (_, number) => `line ${number}\n`).join("");

writeFileSync(app, "");
writeFileSync(slow, numbered(100_000));
journal.write(["the first entry"]);
await put("web/collect_config", ownList);
await put("groups/shop/collect_config", [{ path: slow, topic: "slow", rateLimit: { linesPerSecond: 2 } }]);
await put("db/collect_config", [{ path: slow, topic: "slow" }]);
const both = { store: { endpoints: [endpoint], username: "agent", password }, allow: [`${logs}/**`] };
const web = stack.use(
  await startAgent({
    endpoint,
    sink: { type: "file", path: out },
    more: { ...both, ip: "web", groups: ["shop"] },
  }),
);
const db = stack.use(
  await startAgent({
    endpoint,
    sink: { brokers: [`127.0.0.1:${await freePort()}`] },
    more: { ...both, ip: "db", liveTail: { enabled: false }, shutdown: { drainMs: 0 } },
  }),
);
// An older agent has a status, but does not respond to queries.
await put("old/collect_config", [{ path: slow, topic: "slow" }]);
await put("old/status", statusOf({ ip: "old" }));

const caches = new FleetCaches();
const { feeds = {}, agentEndpoints = {} } = hostModule(caches);
const tailServer = stack.use(
  await serve((request, response) => void agentEndpoints.lines?.(request, response)),
);
const as = (client = root, advertisedUrl = tailServer.url) => ({ client, advertisedUrl });
const host = (id: string, who = as()) => new Viewer<HostView>(feeds.host ?? assert.fail(), who, id);
const tail = (id: string, task: string, who = as()) =>
  new Viewer<TailMessage>(feeds.tail ?? assert.fail(), who, id, { path: task });

const itemsOf = ({ messages }: Viewer<TailMessage>) => messages.flatMap(({ items }) => items);
const textsOf = (viewer: Viewer<TailMessage>) =>
  itemsOf(viewer).flatMap((item) => ("text" in item ? item.text : []));
const isLive = ({ state }: TailMessage) => assert.deepEqual(state, { kind: "live" });
const isStuck = (words: RegExp) => (message: TailMessage) =>
  assert.match(JSON.stringify(message.state), words);
const storedQueries = async () =>
  (await root.range(hostKeys(PREFIX, "web").queries, { ...call, prefix: true })).kvs.filter(
    ({ key }) => !/\/(watermark|epochs)$/.test(String(key)),
  );

suite("hostFeed()", { concurrency: true }, () => {
  test("reports a rate limit and a wrong path as causes, each with its list, and shows a file's progress", async () => {
    await using viewer = host("web");
    await viewer.until(({ findings, tasks, figures, health }) => {
      assert.deepEqual([figures, health], ["live", "behind"]);
      assert.deepEqual(
        findings.map(({ problem, lists }) => [problem.replace(/[\d.]+ MB/, "SOME"), lists]).sort(),
        [
          [`${typo}: waiting for file`, [{ group: undefined }]],
          [`the rateLimit of 2 lines per second is delaying SOME of ${slow}`, [{ group: "shop" }]],
        ],
      );
      const { state, files: [file] = [], linesPerSecond = 0 } = tasks[0] ?? assert.fail();
      assert.deepEqual([state, file?.path, file?.size], ["rate limited", slow, numbered(100_000).length]);
      assert.ok(file !== undefined && file.offset > 0 && linesPerSecond > 0);
    });
  });

  test("reports an offline broker, without linking a list", async () => {
    await using viewer = host("db");
    await viewer.until(({ findings, tasks }) => {
      assert.match(findings[0]?.next ?? "", /that the brokers are running/);
      assert.deepEqual([findings[0]?.lists, tasks[0]?.state], [[], "blocked"]);
    });
  });

  test("falls back to the status for a read-only user, and says so", async () => {
    await using viewer = host("web", as(reader));
    await viewer.until(({ notes, figures, tasks }) => {
      assert.match(notes.join(), /require write permission on this host's keys/);
      assert.deepEqual([figures, tasks.some((task) => task.path === slow)], ["status", true]);
    });
    await using other = host("db", as(reader));
    await other.fails(/permission denied/);
  });

  test("reports that an older agent does not respond, as does the live tail", async () => {
    await using viewer = host("old");
    await using lines = tail("old", slow);
    await using offline = tail("away", slow);
    await viewer.until(({ notes }) => assert.match(notes.join(), /older than the console/));
    await lines.until(isStuck(/too old for live tail/));
    await offline.until(isStuck(/The agent is offline/));
  });

  test("reports a host as gone when its only key is deleted while it is being viewed", async () => {
    await put("brief/status", statusOf({ ip: "brief" }));
    await using viewer = host("brief");
    await viewer.until(({ agent }) => assert.equal(agent?.linesDelivered, statusOf().totals.linesAcked));
    await root.delete(`${PREFIX}/brief/status`, call);
    await viewer.until((message) => assert.deepEqual(message, { kind: "gone" }));
  });

  test("immediately reports a host as gone if the fleet feed remembers it as offline", async () => {
    await put("short/status", statusOf({ ip: "short", instance: { id: "b2", host: "short", pid: 7 } }));
    await using fleet = new Viewer(fleetModule(caches).feeds?.fleet ?? assert.fail(), as(), "");
    await fleet.until(() => assert.match(JSON.stringify(fleet.messages), /"short"/));
    await root.delete(`${PREFIX}/short/status`, call);
    await fleet.until(() => assert.match(JSON.stringify(fleet.messages), /"id":"short"[^}]*"isGone":true/));
    await using viewer = host("short");
    await viewer.until((message) => assert.deepEqual(message, { kind: "gone" }));
  });

  test("shows a host even if the console is at its limit of fleet caches", async () => {
    const fleet = () => Promise.reject(new ApiError("busy", "Too many users look at this console."));
    const crowded: Feed = (context, params) => (feeds.host ?? assert.fail())({ ...context, fleet }, params);
    await using viewer = new Viewer<HostView>(crowded, as(), "web");
    await viewer.until(({ figures }) => assert.equal(figures, "live"));
    assert.doesNotMatch(JSON.stringify(viewer.messages), /stop cleanly|"rotated"/);
  });

  test("reports an unknown host, with a hint", async () => {
    await using viewer = host("WEB");
    await viewer.until((message) =>
      assert.deepEqual(message, { kind: "unknown", hint: ", did you mean web?" }),
    );
  });
});

test("hostFeed() links a refused config to the list that changed, and still shows the running tasks", async () => {
  await using viewer = host("web");
  await put("groups/all/collect_config", [{ path: "/not/allowed.log", topic: "app" }]);
  await viewer.until(({ config, findings, tasks }) =>
    assert.deepEqual([config, findings[0]?.lists, tasks.length], ["refused", [{ group: "all" }], 5]),
  );
  await root.delete(`${PREFIX}/groups/all/collect_config`, call);
});

suite("tailFeed()", () => {
  test("shows file, journal and syslog records after their rules, without passing them through the store", async () => {
    await using ofFile = tail("web", app);
    await using ofJournal = tail("web", "journal:cron");
    await using ofPort = tail("web", `syslog:tcp://127.0.0.1:${port}`);
    for (const viewer of [ofFile, ofJournal, ofPort]) await viewer.until(isLive);
    appendFileSync(app, "debug card=1\npaid card=4111\n");
    journal.write(["ran card=4111"]);
    connect(port, "127.0.0.1").end("<13>1 - - - - - - sent card=4111\n");
    await ofFile.until(() => assert.deepEqual(textsOf(ofFile), ["paid card=***"]));
    await ofJournal.until(() => assert.deepEqual(textsOf(ofJournal), ["ran card=***"]));
    await ofPort.until(() => assert.match(textsOf(ofPort).join(), /^[^4]*sent card=\*\*\*$/));
    const stored = (await storedQueries()).map(({ value, version }) => [
      version,
      Object.keys(JSON.parse(String(value))),
    ]);
    assert.deepEqual(stored, Array(3).fill([2, ["secretHash"]]));
  });

  test("leaves no query behind, and the agent stops sending", async () => {
    assert.deepEqual(await storedQueries(), []);
    await eventually(
      () =>
        assert.equal(
          web
            .running()
            .output()
            .match(/live tail stopped/g)?.length,
          3,
        ),
      LONG_TIMEOUT,
    );
  });

  test("counts the lines that it skips in a flood, while all of them are shipped", async () => {
    await using viewer = tail("web", app);
    await viewer.until(isLive);
    appendFileSync(app, numbered(50_000));
    await viewer.until(() => {
      const skipped = itemsOf(viewer).reduce((sum, item) => sum + ("skipped" in item ? item.skipped : 0), 0);
      assert.ok(skipped > 0);
      assert.equal(skipped + textsOf(viewer).length, 50_000);
      assert.ok(readFileSync(path.join(out, "app.log"), "utf8").endsWith(numbered(50_000)));
    });
  });

  test("explains why an agent refuses or cannot connect, and what to do", async () => {
    await using off = tail("db", slow);
    await using noTask = tail("web", "/no/such.log");
    await using closed = tail("web", app, as(root, `http://127.0.0.1:${await freePort()}`));
    await off.until(isStuck(/is disabled.*liveTail\.enabled/));
    await noTask.until(isStuck(/no task with this path/));
    await closed.until(isStuck(/cannot reach the console.*ECONNREFUSED.*--advertise-url/));
    await db.kill();
  });

  test("needs permission to read lines and to send queries, and ends when one is revoked", async () => {
    await using mayNotQuery = tail("web", app, as(reader));
    await mayNotQuery.fails(/permission to query the agent.*readwrite \/logagent\/web\/questions\//);
    await using otherHost = tail("db", slow, as(operator));
    await otherHost.fails(/permission to view the log lines of db.*read \/\.logagent\/lines\/logagent\/db/);
    await using viewer = tail("web", app, as(operator));
    await viewer.until(isLive);
    await root.auth.roleRevokePermission("operator", LINES, call);
    await viewer.fails(/permission to view the log lines of web/);
    assert.deepEqual(await storedQueries(), []);
  });

  test("continues across a task replacement, a rotation and an agent restart", async () => {
    await using viewer = tail("web", app);
    await viewer.until(isLive);
    await put("web/collect_config", [{ path: app, topic: "app", redact: [{ pattern: "new" }] }]);
    const shows = (text: string) =>
      viewer.until(() => {
        appendFileSync(app, `${text} new\n`);
        assert.ok(textsOf(viewer).includes(`${text} ***`));
      });
    await shows("replaced");
    renameSync(app, `${app}.1`);
    await shows("rotated");
    await web.restart();
    await shows("started");

    await using ofHost = host("web");
    await ofHost.until(({ tasks, findings }) => {
      const { rotated, moreFiles } = tasks.find((task) => task.path === app) ?? assert.fail();
      const shipped = rotated?.newest.map((file) => [file.path, file.bytesShipped]);
      assert.deepEqual([shipped, moreFiles], [[[app, statSync(`${app}.1`).size]], 0]);
      assert.match(JSON.stringify(findings), /did not stop cleanly/);
    });
  });
});
