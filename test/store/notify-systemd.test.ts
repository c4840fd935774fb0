import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { freePort, spawnBin, startProcess, temporaryFolder } from "../support/process.ts";

/** Receives as systemd does, with the sender's process id. Node has no Unix datagrams. */
const RECEIVER = `
import socket, struct, sys
s = socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM)
s.setsockopt(socket.SOL_SOCKET, socket.SO_PASSCRED, 1)
s.bind(sys.argv[1].replace("@", "\\0"))
print("bound", flush=True)
text, [(_, _, credentials)], _, _ = s.recvmsg(100, 100)
print("got", text.decode(), "from", struct.unpack("3i", credentials)[0], flush=True)
s.recv(1)
`;

async function startStore(socket: string) {
  const url = `http://127.0.0.1:${await freePort()}`;
  const args = [
    `--data-dir=${temporaryFolder("store")}`,
    `--listen-client-urls=${url}`,
    `--advertise-client-urls=${url}`,
    "--listen-peer-urls=http://127.0.0.1:0",
  ];
  return { url, process: await spawnBin("logstore", args, { env: { NOTIFY_SOCKET: socket } }) };
}

for (const kind of ["path", "abstract name"]) {
  test(`logstore tells systemd from its main process that it serves, at a ${kind}`, async () => {
    const socket = `${kind === "path" ? "" : "@"}${join(temporaryFolder("notify"), "socket")}`;
    await using systemd = await startProcess("python3", ["-c", RECEIVER, socket], { readyLine: "bound" });
    const { url, process } = await startStore(socket);
    await using store = process;
    assert.equal(await systemd.waitForLine("got "), `got READY=1 from ${store.pid}`);
    assert.equal((await fetch(`${url}/readyz`)).status, 200);
  });
}

test("logstore serves although systemd can't be told, and says why", async () => {
  const { url, process } = await startStore("/nowhere/socket");
  await using store = process;
  assert.match(await store.waitForLine("failed to notify systemd"), /No such file/);
  assert.equal((await fetch(`${url}/readyz`)).status, 200);
});
