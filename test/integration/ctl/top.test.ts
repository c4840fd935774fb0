/** `logctl top` with a real agent, on a store with authentication. The tests run together, because each waits for a window. */
import assert from "node:assert/strict";
import { appendFileSync, mkdirSync, readFileSync, renameSync, statSync } from "node:fs";
import { connect } from "node:net";
import path from "node:path";
import { after, suite, test } from "node:test";
import { parse } from "yaml";
import { earliestOf, readStoredWatermarks } from "../../../conf/fleet/watermark.ts";
import type { TopReport } from "../../../ctl/fleet/top/top-report.ts";
import { startLogstore } from "../../support/etcd/logstore.ts";
import { startAgent } from "../../support/harness.ts";
import { eventually, freePort, temporaryFolder } from "../../support/process.ts";
import { statusOf } from "../../unit/ctl/fleet/status-fixture.ts";
import { logctl } from "../../unit/ctl/run-logctl.ts";

const WAIT = { timeoutMs: 60_000 };
const stack = new AsyncDisposableStack();
after(() => stack.disposeAsync());
const { endpoint } = stack.use(
  await startLogstore({ folder: temporaryFolder("store"), args: ["--bcrypt-cost=4"] }),
);

async function run(user: string, line: string, options: Parameters<typeof logctl>[1] = {}) {
  const result = await logctl([`--user=${user}:pw`, ...line.split(" ")], { endpoint, ...options });
  return { ...result, stdout: String(result.stdout) };
}

async function asRoot(line: string, stdin = ""): Promise<string> {
  const { code, stdout, stderr } = await run("root", line, { stdin });
  assert.equal(code, 0, `${line}: ${stderr}`);
  return stdout;
}

async function addUser(name: string, ...grants: string[]): Promise<void> {
  await asRoot(`user add ${name}:pw`);
  await asRoot(`role add ${name}`);
  for (const grant of grants) await asRoot(`role grant-permission ${name} ${grant} --prefix`);
  await asRoot(`user grant-role ${name} ${name}`);
}

await asRoot("user add root:pw");
await asRoot("auth enable");
await addUser("viewer", "read /logagent/");
await addUser("owner", "readwrite /logagent/web1/");
const out = temporaryFolder("out");
const more = {
  ...parse(await asRoot("fleet enroll --ip web1")),
  flushIntervalMs: 100,
  // Nothing listens here, so this sink is down.
  sinks: { dr: { brokers: [`127.0.0.1:${await freePort()}`] } },
};
const { logs, http } = stack.use(await startAgent({ endpoint, sink: { type: "file", path: out }, more }));
const [flood, routed, both] = [`${logs}/flood.log`, `${logs}/routed.log`, `${logs}/both.log`];
const skipping = `${logs}/skipping.log`;
const pod = `${logs}/var/log/pods/shop_cart-1_uid/app/0.log`;
const port = await freePort();
const entries = [
  { path: flood, topic: "flood", rateLimit: { bytesPerSecond: 1_024 } },
  {
    path: routed,
    topic: "web",
    parse: { preset: "logfmt" },
    routes: [{ topic: "errors", when: { level: "error" } }],
  },
  { path: both, topic: "both", sinks: ["dr", "default"] },
  { path: `${logs}/var/log/pods/*/*/*.log`, topic: "pods", container: "none", exclude: ["debug"] },
  { syslog: { listen: `tcp://127.0.0.1:${port}` }, topic: "sys", sample: [{ oneIn: 2 }] },
  { path: skipping, topic: "skipping", rateLimit: { bytesPerSecond: 1_024, maxBacklogBytes: 65_536 } },
];
await asRoot("put /logagent/web1/collect_config", JSON.stringify(entries));
await asRoot("put /logagent/offline/collect_config", "[]");
await asRoot("put /logagent/old/status", JSON.stringify(statusOf({ ip: "old" })));
await eventually(
  async () => assert.match(await (await fetch(`http://${http}/tasks`)).text(), /syslog/),
  WAIT,
);

/** 100 bytes. */
const line = (text: string) => `${`${text} pad=`.padEnd(99, "x")}\n`;
const socket = await eventually(
  () =>
    new Promise<ReturnType<typeof connect>>((resolve, reject) => {
      const opened = connect(port, "127.0.0.1", () => resolve(opened)).on("error", reject);
    }),
  WAIT,
);
mkdirSync(path.dirname(pod), { recursive: true });
const writer = setInterval(() => {
  appendFileSync(flood, line("flood").repeat(100));
  appendFileSync(routed, line("level=info") + line("level=error"));
  appendFileSync(skipping, line("skipping").repeat(50));
  appendFileSync(both, line("both"));
  appendFileSync(pod, line("info") + line("debug").repeat(3));
  socket.write(line("<14>app: info") + line("<14>app: debug"));
}, 50);
stack.defer(() => {
  clearInterval(writer);
  socket.destroy();
});

/** Measures until the check passes, because a loaded machine may ship nothing for a window. */
function measured(
  flags: string,
  check: (report: TopReport, row: (name: string) => TopReport["rows"][number]) => void,
) {
  return eventually(async () => {
    const report: TopReport = JSON.parse(await asRoot(`top --window 1s -w json ${flags}`));
    check(report, (name) => report.rows.find((one) => one.name === name) ?? assert.fail(`no row ${name}`));
  }, WAIT);
}

suite("logctl top", { concurrency: true }, () => {
  test("names the file that a limit holds first, and the hosts that it could not ask", () =>
    measured("--by file", ({ rows, hosts }, row) => {
      assert.partialDeepStrictEqual(rows[0], { name: flood, host: "web1" });
      assert.ok(row(flood).writtenBytes > 10 * row(flood).readBytes && row(flood).backlogBytes > 0);
      assert.partialDeepStrictEqual(hosts, { responded: 1, offline: ["offline"], tooOld: ["old"] });
      const syslog = row(`syslog:tcp://127.0.0.1:${port}`);
      assert.ok(syslog.withheldLines > 0 && syslog.shippedLines > 0 && syslog.writtenBytes > 0);
      // Two sinks read this file, and it gets half as much as the other.
      assert.ok(Math.abs(row(both).writtenBytes / row(routed).writtenBytes - 0.5) < 0.2);
    }));

  test("counts routes under their topics, and nothing as shipped to a sink that is down", () =>
    measured("--by topic", (_, row) => {
      assert.ok(["web", "errors", "both"].every((topic) => row(topic).shippedBytes > 0));
      assert.partialDeepStrictEqual(row("dr/both"), { shippedBytes: 0, shippedLines: 0 });
      assert.ok(row("dr/both").writtenBytes > 0 && row("dr/both").backlogBytes > 0);
    }));

  test("counts the lines that a limit skips as withheld", () =>
    measured("--by entry --sort withheld", ({ rows }, row) => {
      assert.equal(rows[0]?.name, skipping);
      assert.ok(row(skipping).withheldLines > 10 * row(skipping).shippedLines);
    }));

  test("finds a pod by its path, and shows what its rules withhold", () =>
    measured("--by pod", (_, row) => {
      const { withheldBytes, readBytes, withheldLines, readLines } = row("shop/cart-1");
      assert.ok(
        Math.abs(withheldBytes / readBytes - 0.75) < 0.01 &&
          Math.abs(withheldLines / readLines - 0.75) < 0.01,
      );
    }));

  test("tells a user which permission is missing, and needs none for other hosts", async () => {
    assert.match(
      (await run("viewer", "top")).stderr,
      /requires write permission on \/logagent\/<agent-id>\/questions\//,
    );
    assert.match((await run("owner", "top")).stderr, /name your hosts with --host/);
    const { code, stdout } = await run("owner", "top --host web1 --window 1s");
    assert.ok(code === 0 && stdout.includes(flood), stdout);
  });

  test("--watch prints one object for each measurement", async () => {
    const stop = new AbortController();
    const onOut = (text: string) => text.split("\n").length > 2 && stop.abort();
    const { stdout } = await run("root", "top --watch --window 1s -w json", { signal: stop.signal, onOut });
    assert.deepEqual(
      stdout
        .trimEnd()
        .split("\n")
        .map((one) => JSON.parse(one).hosts.responded),
      [1, 1],
    );
  });
});

test("an enrolled agent stores the watermark that it has reported", async () => {
  const { code, stdout } = await run("owner", "watermark --host web1 --topic web --wait 50s -w json");
  assert.equal(code, 0, stdout);
  await eventually(async () => {
    const value = await asRoot("get /logagent/web1/questions/watermark --print-value-only");
    const { topics = [] } = readStoredWatermarks(Buffer.from(value)) ?? {};
    assert.ok((earliestOf(topics, "web")?.throughMs ?? 0) >= Date.parse(JSON.parse(stdout).until), value);
  }, WAIT);
});

test("logctl top leaves no query in the store", () =>
  eventually(
    async () =>
      assert.doesNotMatch(
        await asRoot("get /logagent/ --prefix --keys-only"),
        /questions\/(?!(watermark|epochs)$)/m,
      ),
    WAIT,
  ));

test("the metrics of a namespace equal its files and its topic, across a rotation", async () => {
  clearInterval(writer);
  renameSync(pod, `${pod}.1`);
  appendFileSync(pod, line("info") + line("debug").repeat(3));
  const written = statSync(`${pod}.1`).size + statSync(pod).size;
  await eventually(async () => {
    const text = await (await fetch(`http://${http}/metrics`)).text();
    const metric = (name: string) =>
      Number(
        new RegExp(
          `^logagent_namespace_bytes_${name}_total{pod_namespace="shop",sink="default"} (\\d+)$`,
          "m",
        ).exec(text)?.[1],
      );
    const values = readFileSync(`${out}/pods.log`, "utf8").replaceAll("\n", "");
    assert.deepEqual(["read", "withheld", "shipped"].map(metric), [written, 0.75 * written, values.length]);
  }, WAIT);
});
