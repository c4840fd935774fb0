import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { freePort, run, spawnBin, startProcess, temporaryFolder } from "../../support/process.ts";

/** Receives notifications with the sender's PID, as systemd does. Node has no Unix datagram sockets. */
const RECEIVER = `
import socket, struct, sys
s = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
s.setsockopt(socket.SOL_SOCKET, socket.SO_PASSCRED, 1)
s.bind(sys.argv[1].replace("@", "\\0"))
print("bound", flush=True)
while True:
    text, [(_, _, credentials)], _, _ = s.recvmsg(4096, 100)
    for line in text.decode().split("\\n"):
        print(struct.unpack("3i", credentials)[0], "says", line, flush=True)
`;

async function startSystemd(prefix = "") {
  const socket = `${prefix}${join(temporaryFolder("notify"), "socket")}`;
  const receiver = await startProcess("python3", ["-c", RECEIVER, socket], { readyLine: "bound" });
  return Object.assign(receiver, { env: { NOTIFY_SOCKET: socket, WATCHDOG_USEC: "400000" } });
}

async function startStore(env: Readonly<Record<string, string>>) {
  const url = `http://127.0.0.1:${await freePort()}`;
  const args = [
    `--data-dir=${temporaryFolder("store")}`,
    `--listen-client-urls=${url}`,
    `--advertise-client-urls=${url}`,
    "--listen-peer-urls=http://127.0.0.1:0",
  ];
  return Object.assign(await spawnBin("logstore", args, { env }), { url });
}

for (const kind of ["path", "abstract name"]) {
  test(`logstore sends READY, WATCHDOG and STOPPING from its main process (socket: ${kind})`, async () => {
    await using systemd = await startSystemd(kind === "path" ? "" : "@");
    await using store = await startStore(systemd.env);
    await systemd.waitForLine(`${store.pid} says READY=1`);
    await systemd.waitForLine(/says STATUS=member \w+ is the leader$/);
    assert.equal((await fetch(`${store.url}/readyz`)).status, 200);
    await systemd.waitForLine(`${store.pid} says WATCHDOG=1`);
    assert.equal((await store.stop()).code, 0);
    await systemd.waitForLine(`${store.pid} says STOPPING=1`);
  });
}

test("logstore serves even if it cannot notify systemd, and logs why", async () => {
  await using store = await startStore({ NOTIFY_SOCKET: "/nowhere/socket" });
  assert.match(await store.waitForLine("failed to notify systemd"), /No such file/);
  await store.waitForLine("ready to serve client requests");
  assert.equal((await fetch(`${store.url}/readyz`)).status, 200);
});

test("logagent is ready and alive without a store or Kafka, and its status shows what it is waiting for", async () => {
  await using systemd = await startSystemd();
  const file = join(temporaryFolder("agent"), "agent.yaml");
  const nobody = `127.0.0.1:${await freePort()}`;
  const config = { store: { endpoints: [`http://${nobody}`] }, sink: { brokers: [nobody] } };
  writeFileSync(file, JSON.stringify({ ip: "web1", dataDir: "data", http: "off", ...config }));
  await using agent = await spawnBin("logagent", ["run", "--config", file], { env: systemd.env });
  await systemd.waitForLine(`${agent.pid} says READY=1`);
  await systemd.waitForLine(/says STATUS=web1: no collect config: the store has not responded/);
  await systemd.waitForLine(`${agent.pid} says WATCHDOG=1`);
  assert.equal((await agent.stop()).code, 0);
  await systemd.waitForLine(`${agent.pid} says STOPPING=1`);
});

/** Blocks its only I/O thread on a FIFO for ten watchdog intervals, while its timers keep running. */
const STUCK = `
const fs = await import("node:fs");
const { setTimeout } = await import("node:timers/promises");
const { openNotifier } = await import("./base/systemd/open-notifier.ts");
const notifier = await openNotifier(process.env, console);
fs.open(process.argv[1], "r", () => undefined);
notifier.ready(() => "stuck");
await setTimeout(1000);
notifier.ready(() => "free");
fs.openSync(process.argv[1], "w");
`;

test("a process whose I/O threads are all stuck sends no watchdog ping until one is free", async () => {
  await using systemd = await startSystemd();
  const fifo = join(temporaryFolder("fifo"), "fifo");
  assert.equal((await run("mkfifo", [fifo])).code, 0);
  await using _stuck = await startProcess(process.execPath, ["--input-type=module", "--eval", STUCK, fifo], {
    cwd: join(import.meta.dirname, "../../.."),
    env: { ...systemd.env, UV_THREADPOOL_SIZE: "1" },
  });
  await systemd.waitForLine("WATCHDOG=1");
  const messages = systemd.output().match(/(?<=says ).*/g);
  assert.deepEqual(messages?.slice(0, 4), ["READY=1", "STATUS=stuck", "STATUS=free", "WATCHDOG=1"]);
});
