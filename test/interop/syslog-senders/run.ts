import assert from "node:assert/strict";
import { once } from "node:events";
import { appendFileSync, writeFileSync } from "node:fs";
import { connect } from "node:net";
import path from "node:path";
import { after, test } from "node:test";
import { Certificates } from "../../support/certificates.ts";
import { startKafka } from "../../support/kafka/broker.ts";
import { eventually, run, temporaryFolder } from "../../support/process.ts";
import { startRsyslog, startSyslogNg } from "./daemons.ts";
import { eachOnce, type HarnessPort, SLOW, startSyslogHarness } from "./syslog-harness.ts";

/** Tests real syslog senders against a real agent and a real Kafka. */
const certificates = new Certificates(temporaryFolder("senders"));
const ca = certificates.ca.cert;
const [server, client] = [certificates.sign("agent"), certificates.sign("sender")];
const kafka = await startKafka({ own: true });
const harness = await startSyslogHarness(kafka, { syslog: { tls: { ...server, ca } } });
after(async () => {
  await harness[Symbol.asyncDispose]();
  await kafka.stop();
});

const numbered = (count: number, first = 0) =>
  Array.from({ length: count }, (_, index) => `${first + index} grüße aus Köln`);

function fileOf(lines: readonly string[]): string {
  const file = path.join(temporaryFolder("senders"), "input.log");
  writeFileSync(file, `${lines.join("\n")}\n`);
  return file;
}

/** Asserts that all `lines` arrive in order, from the program `shop` and with severity `err`. */
async function assertArrived(port: HarnessPort, lines: readonly string[]): Promise<void> {
  const records = eachOnce(await port.records((all) => all.length >= lines.length)).map((value) =>
    JSON.parse(value),
  );
  assert.deepEqual(
    records.map(({ line }) => line),
    lines,
  );
  for (const { attributes, time } of records) {
    assert.deepEqual([attributes.app, attributes.priority], ["shop", 3]);
    assert.ok(Math.abs(Date.parse(time) - Date.now()) < 1_800_000, time);
  }
}

for (const flags of [
  "--udp --rfc3164",
  "--udp --rfc5424",
  "--tcp --rfc3164",
  "--tcp --rfc5424",
  "--tcp --octet-count",
]) {
  test(`logger ${flags}`, async () => {
    const port = await harness.listen(flags.includes("udp") ? "udp" : "tcp", { format: "json" });
    const lines = numbered(100);
    const target = [
      "--server",
      port.host,
      "--port",
      String(port.port),
      "--tag",
      "shop",
      "--priority",
      "user.err",
    ];
    assert.equal((await run("logger", [...flags.split(" "), ...target, "--file", fileOf(lines)])).code, 0);
    await assertArrived(port, lines);
  });
}

const RSYSLOG_TLS = `StreamDriver="gtls" StreamDriverMode="1" StreamDriverAuthMode="x509/certvalid" StreamDriver.CAFile="${ca}" StreamDriver.CertFile="${client.cert}" StreamDriver.KeyFile="${client.key}"`;
const forward = ({ host, port }: HarnessPort, more: string) =>
  `action(type="omfwd" target="${host}" port="${port}" ${more})`;

for (const [name, protocol, options] of [
  ["with newlines", "tcp", 'protocol="tcp"'],
  ["with ISO times", "tcp", 'protocol="tcp" template="RSYSLOG_ForwardFormat"'],
  [
    "with counts",
    "tcp",
    'protocol="tcp" TCP_Framing="octet-counted" template="RSYSLOG_SyslogProtocol23Format"',
  ],
  ["over TLS", "tls", `protocol="tcp" TCP_Framing="octet-counted" ${RSYSLOG_TLS}`],
  ["over UDP", "udp", 'protocol="udp"'],
] as const) {
  test(`rsyslog ${name}`, async () => {
    const port = await harness.listen(protocol, { format: "json" });
    const lines = numbered(protocol === "udp" ? 100 : 5_000);
    await using _rsyslog = await startRsyslog({
      input: fileOf(lines),
      rules: `if $programname == "shop" then ${forward(port, options)}`,
    });
    await assertArrived(port, lines);
  });
}

for (const [driver, protocol] of [
  ["network", "tcp"],
  ["syslog", "tcp"],
  ["syslog", "tls"],
] as const) {
  test(`syslog-ng with ${driver}() over ${protocol}`, async () => {
    const port = await harness.listen(protocol, { format: "json" });
    const lines = numbered(5_000);
    const tls =
      protocol === "tls" ? `tls(ca-file("${ca}") cert-file("${client.cert}") key-file("${client.key}"))` : "";
    const destination = `${driver}("${port.host}" port(${port.port}) transport("${protocol}") ${tls})`;
    await using _syslogNg = await startSyslogNg({ input: fileOf(lines), destination });
    await assertArrived(port, lines);
  });
}

test("a sender that closes TLS without ever reading loses no messages", async () => {
  const port = await harness.listen("tls");
  const script = `
import socket, ssl
context = ssl.create_default_context(cafile="${ca}")
context.load_cert_chain("${client.cert}", "${client.key}")
for number in range(5):
    with context.wrap_socket(socket.create_connection(("127.0.0.1", ${port.port})), server_hostname="localhost") as tls:
        tls.sendall((b"<13>" + b"x" * 200 + b"\\n") * 10000)
`;
  assert.equal((await run("python3", ["-c", script], SLOW)).stderr, "");
  assert.equal((await port.records((all) => all.length >= 50_000)).length, 50_000);
});

for (const daemon of ["syslog-ng", "rsyslog"])
  test(`agent restarts lose no messages from ${daemon}`, async () => {
    const port = await harness.listen("tcp", { format: "json" });
    const lines = numbered(1_000);
    const input = fileOf(lines);
    const rules = `if $programname == "shop" then ${forward(port, 'protocol="tcp" action.resumeRetryCount="-1" action.resumeInterval="1"')}`;
    await using _daemon =
      daemon === "rsyslog"
        ? await startRsyslog({ input, rules })
        : await startSyslogNg({
            input,
            destination: `syslog("${port.host}" port(${port.port}) time-reopen(1))`,
          });
    const load = setInterval(() => {
      const more = numbered(50, lines.length);
      lines.push(...more);
      appendFileSync(input, `${more.join("\n")}\n`);
    }, 20);
    try {
      for (let round = 0; round < 3; round++) {
        const written = lines.length;
        await port.records((all) => all.length >= written);
        await harness.agent.running().stop();
        await harness.agent.restart();
      }
    } finally {
      clearInterval(load);
    }
    await assertArrived(port, lines);
  });

test("kill -9 of the agent and a Kafka outage lose nothing that was on disk", async (t) => {
  const port = await harness.listen("tcp");
  const rounds = ["kill", "outage", "kill", "back", "kill", "kill"];
  const messagesOf = (round: number) => numbered(20_000).map((line) => `<13>round${round} ${line}`);
  const counted = 10_000;
  for (const [round, event] of rounds.entries()) {
    if (event === "outage") await kafka.kill();
    if (event === "back") await kafka.restart();
    const messages = messagesOf(round);
    const socket = connect(port).on("error", () => undefined);
    await once(socket, "connect");
    socket.write(`${messages.slice(0, counted).join("\n")}\n`);
    await eventually(() => assert.ok(port.isOnDisk(messages[counted - 1] as string)), {
      ...SLOW,
      intervalMs: 2,
    });
    await new Promise((resolve) => socket.write(`${messages.slice(counted).join("\n")}\n`, resolve));
    await harness.agent.kill();
    socket.destroy();
    await harness.agent.restart();
    await harness.listening();
  }
  connect(port).end("<13>the end");
  const records = await port.records((all) => String(all.at(-1)?.value) === "<13>the end");
  const values = eachOnce(records);
  t.diagnostic(`${values.length} messages, ${records.length - values.length} repeats`);
  for (const round of rounds.keys()) {
    const arrived = values.filter((value) => value.startsWith(`<13>round${round} `));
    assert.deepEqual(arrived, messagesOf(round).slice(0, Math.max(counted, arrived.length)));
  }
});
