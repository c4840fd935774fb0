// Journal and syslog entries, from logctl to a real agent and back.

import assert from "node:assert/strict";
import { once } from "node:events";
import { connect } from "node:net";
import { after, before, suite, test } from "node:test";
import { TcpProxy } from "../../support/faults/tcp-proxy.ts";
import { type HarnessStore, startLogstore } from "../../support/harness.ts";
import { TestJournal } from "../../support/journal.ts";
import { eventually, freePort, temporaryFolder } from "../../support/process.ts";
import { checkOutRelease } from "../../support/release.ts";
import { logctl } from "../../unit/ctl/run-logctl.ts";
import { LONG_TIMEOUT, Server } from "./groups-fixture.ts";

suite("an agent with entries for a file, the journal and syslog", () => {
  const stack = new AsyncDisposableStack();
  const logs = temporaryFolder("logs");
  const JOURNAL = { journal: { directory: logs, units: ["cron.service"], name: "cron" }, topic: "cron" };
  let store: HarnessStore;
  let wire: TcpProxy;
  let server: Server;
  let port: number;
  let syslogPath: string;

  before(async () => {
    store = stack.use(await startLogstore());
    wire = stack.use(await TcpProxy.start(store.endpoint));
    server = stack.use(new Server({ ip: "one", store: { endpoints: [wire.endpoint] } }, logs));
    const cron = (MESSAGE: string) => ({ MESSAGE, _SYSTEMD_UNIT: "cron.service" });
    new TestJournal(logs).write([cron("job 1"), "other", cron("job 2 secret"), "other"]);
    port = await freePort();
    syslogPath = `syslog:tcp://127.0.0.1:${port}`;
    await server.start();
    await ctl("put", "/logagent/one/groups", "net");
    await ctl(
      "put",
      "/logagent/groups/net/collect_config",
      JSON.stringify([{ syslog: { listen: `tcp://localhost:${port}` }, topic: "net" }]),
    );
    await ctl(
      "put",
      "/logagent/one/collect_config",
      JSON.stringify([{ path: server.pathOf("a"), topic: "a" }, JOURNAL]),
    );
  });
  after(() => stack.disposeAsync());

  async function ctl(...args: readonly string[]): Promise<string> {
    const { code, stdout, stderr } = await logctl([...args], { endpoint: store.endpoint });
    assert.equal(code, 0, stderr);
    return String(stdout);
  }

  async function command(...args: readonly string[]): Promise<string> {
    const { code, stdout, stderr } = await server.command(args);
    assert.equal(code, 0, stderr);
    return stdout;
  }

  const hasTasks = (paths: readonly string[]) =>
    eventually(
      async () => assert.deepEqual((await server.report()).tasks.map(({ path }) => path).sort(), paths),
      LONG_TIMEOUT,
    );

  const send = (text: string) =>
    eventually(async () => {
      await once(connect(port, "127.0.0.1").end(`<14>1 - switch app - - - ${text}\n`).resume(), "close");
    }, LONG_TIMEOUT);

  const arrives = (text: string) =>
    eventually(() => assert.match(server.shipped("net").at(-1) ?? "", new RegExp(text)), LONG_TIMEOUT);

  test("runs them, and logctl shows them by their paths", async () => {
    await hasTasks([server.pathOf("a"), "journal:cron", syslogPath]);
    server.write("a", "a1");
    await send("link up");
    await Promise.all([
      server.ships("a", ["a1"]),
      server.ships("cron", ["job 1", "job 2 secret"]),
      arrives("link up"),
    ]);
    assert.match(
      (await server.scrape()).text,
      /^logagent_lines_acked_total\{entry="journal:cron",topic="cron"\} /m,
    );
    await eventually(async () => {
      const page = await ctl("agents", "one");
      assert.match(page, /journal:cron +│ cron +│/);
      assert.match(page, /syslog:tcp:\S+ +│ net +│.* net +│/);
    }, LONG_TIMEOUT);
    assert.match(
      await ctl("explain", "one"),
      /journal:cron .*\/one\/collect_config.*\n.*syslog:tcp:.*\/groups\/net\//,
    );
  });

  test("explain, audit and check support them", async () => {
    // These commands read the last good config, which the agent writes shortly after applying it.
    await eventually(async () => assert.match(await command("explain", "journal"), /^Entry /), LONG_TIMEOUT);
    assert.match(
      await command("explain", "syslog"),
      /ships to topic net: messages received on tcp:.*\n\n.* group net \(/,
    );
    for (const typed of ["journal:cron", `${logs}/system.journal`])
      assert.match(
        await command("explain", typed),
        /^Entry journal:cron ships to topic cron: .* with unit cron\.service\./,
      );
    assert.match(
      await command("explain", "journal:all"),
      /no such entry\. Non-file entries: journal:cron, syslog:/,
    );
    assert.match(await command("explain", server.pathOf("a")), /a\.log is shipped to topic a/);
    await eventually(() => command("audit"), LONG_TIMEOUT);
    const { stdout } = await server.command(
      ["check", "--collect", "-"],
      JSON.stringify([{ journal: { directory: logs, units: ["a*"] }, topic: "t" }]),
    );
    assert.match(stdout, /valid, 1 entry/);
    const secure = JSON.stringify([{ syslog: { listen: "tls://127.0.0.1:6514" }, topic: "t" }]);
    assert.match(
      (await server.command(["check", "--collect", "-"], secure)).stderr,
      /cannot listen on .*: set syslog\.tls\.cert/,
    );
  });

  test("preview applies an entry's rules to the journal, and opens no syslog port", async () => {
    const rules = { journal: JOURNAL.journal, redact: [{ pattern: "secret" }] };
    assert.equal(await command("preview", "journal", "--entry", JSON.stringify(rules)), "job 1\njob 2 ***\n");
    const elsewhere = await server.command([
      "preview",
      "journal",
      "--entry",
      JSON.stringify({ journal: { directory: `${logs}/none` } }),
    ]);
    assert.equal(elsewhere.code, 1);
    assert.match(elsewhere.stderr, /Cannot read the journal: /);
    assert.match((await server.command(["preview", "syslog"])).stderr, /does not listen on ports/);
  });

  test("starts them from its last good config", async () => {
    await server.stop();
    wire.cut({ refuse: true });
    await server.start();
    await hasTasks([server.pathOf("a"), "journal:cron", syslogPath]);
    await send("link down");
    await arrives("link down");
    wire.heal();
  });

  test("after a downgrade, the previous release ships the file and names the field that it rejects", async () => {
    await server.stop();
    server.write("a", "a2");
    await server.start(await checkOutRelease());
    await server.ships("a", ["a1", "a2"]);
    assert.match(server.output(), /unknown field \\"journal\\".*config refused/);
    await hasTasks([server.pathOf("a")]);
  });

  test("after a downgrade, a new field in a file entry stops all tasks until it is removed", async () => {
    const put = (fields: object) =>
      ctl(
        "put",
        "--force",
        "/logagent/one/collect_config",
        JSON.stringify([{ path: server.pathOf("a"), topic: "a", ...fields }]),
      );
    await server.stop();
    await put({ lineTime: false });
    server.write("a", "a3");
    await server.start();
    await server.ships("a", ["a1", "a2", "a3"]);
    await server.stop();

    server.write("a", "a4");
    // It is not ready until it has a config.
    const ready = server.start(await checkOutRelease());
    await eventually(
      async () => assert.match(await ctl("agents", "one"), /rejected.*"lineTime"/),
      LONG_TIMEOUT,
    );
    assert.deepEqual((await server.report()).tasks, []);
    await put({});
    await ready;
    assert.match(server.output(), /last good config refused/);
    await server.ships("a", ["a1", "a2", "a3", "a4"]);
  });
});
