import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { connect } from "node:net";
import path from "node:path";
import { test } from "node:test";
import { eachOnce, SLOW, startSyslogHarness } from "../interop/syslog-senders/syslog-harness.ts";
import { sharedKafka } from "../support/kafka/broker.ts";
import { eventually, run, runBin } from "../support/process.ts";

const PYTHON = `
import logging, logging.handlers, socket, sys
kind = socket.SOCK_DGRAM if sys.argv[1] == "udp" else socket.SOCK_STREAM
handler = logging.handlers.SysLogHandler((sys.argv[2], int(sys.argv[3])), socktype=kind)
handler.ident = "shop: "
logging.getLogger().addHandler(handler)
logging.error("failed\\n  at line 1")
`;

test("syslog reaches Kafka from Python, and from the disk buffer after kill -9", async () => {
  await using harness = await startSyslogHarness(await sharedKafka());
  for (const protocol of ["tcp", "udp"] as const) {
    const { host, port, records } = await harness.listen(protocol, { format: "json" });
    assert.equal((await run("python3", ["-c", PYTHON, protocol, host, String(port)])).stderr, "");
    const [record] = await records((all) => all.length > 0);
    const { line, attributes } = JSON.parse(String(record?.value));
    assert.deepEqual([line, attributes.app, attributes.priority], ["failed\n  at line 1", "shop", 3]);
    assert.equal(record?.headers.path, `syslog:${protocol}://${host}:${port}`);
  }

  // The rate limit keeps most messages in the buffer until the kill.
  const slow = await harness.listen("tcp", { rateLimit: { linesPerSecond: 100 } });
  const messages = Array.from({ length: 300 }, (_, number) => `<13>message ${number}`);
  await once(connect(slow).end(messages.join("\n")).resume(), "close");
  const hasCounted = async () =>
    slow.isOnDisk("message 299") || /"linesAcked": ?300\b/.test(await harness.agent.tasks());
  await eventually(async () => assert.ok(await hasCounted()), SLOW);
  await harness.agent.restart();
  assert.deepEqual(eachOnce(await slow.records((all) => eachOnce(all).length >= 300)), messages);
});

test("a syslog loss gets a loss record, and the audit passes", async () => {
  await using harness = await startSyslogHarness(await sharedKafka(), { shutdown: { drainMs: 0 } });
  const open = await harness.listen("tcp");
  const socket = connect({ ...open, allowHalfOpen: true }).on("error", () => undefined);
  socket.write("<13>a\n");
  await open.records((all) => all.length > 0);
  await harness.agent.running().stop();
  socket.destroy();
  const { code, stdout } = await runBin("logagent", ["audit", "--config", harness.agent.configFile]);
  assert.equal(code, 0, stdout);
  const losses = path.join(path.dirname(harness.agent.configFile), "data", "checkpoints", "losses.jsonl");
  const { entry, reason } = JSON.parse(readFileSync(losses, "utf8"));
  assert.deepEqual(
    [entry, reason],
    [`syslog:tcp://127.0.0.1:${open.port}`, "syslog: connections were closed before their end (1)"],
  );
});
