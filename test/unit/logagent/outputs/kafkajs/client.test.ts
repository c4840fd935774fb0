import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, createServer, type Server, type Socket } from "node:net";
import { suite, type TestContext, test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { loadKafkajs } from "../../../../../logagent/outputs/kafkajs/client.ts";
import { testDeps } from "../recorded-file.ts";
import { sinkOptions } from "../sink-options.ts";

async function adminOf(server: Server, { hasTls = false } = {}) {
  await once(server.listen(0, "127.0.0.1"), "listening");
  const options = sinkOptions({ brokers: [`127.0.0.1:${(server.address() as AddressInfo).port}`] });
  const kafka = await loadKafkajs(
    { ...options, tls: { ...options.tls, enabled: hasTls } },
    () => Promise.reject(new Error("no token")),
    { ...testDeps(), signal: new AbortController().signal },
  );
  return kafka.admin();
}

/** Responds to ApiVersions v2 with no error, no APIs and no throttle time. */
function serveVersions(socket: Socket): void {
  socket.on("data", (request: Buffer) => {
    const response = Buffer.alloc(18);
    response.writeInt32BE(response.length - 4);
    const correlationId = request.readInt32BE(8);
    response.writeInt32BE(correlationId, 4);
    socket.write(response);
  });
}

/** Records the timers that kafkajs sets from now on. Other test files share this process, and may have timers too. */
function recordTimers(t: TestContext): () => unknown[] {
  const { mock } = t.mock.method(globalThis, "setTimeout");
  return () =>
    mock.calls
      .filter(({ stack }) => stack.stack?.includes("kafkajs/src/network/"))
      .map(({ result }) => result);
}

suite("loadKafkajs", () => {
  test("a disconnect fails a pending connect, without waiting for its timeout", async (t) => {
    await using server = createServer((socket) => socket.on("error", () => undefined).resume());
    const admin = await adminOf(server, { hasTls: true });
    const timers = recordTimers(t);
    const cleared = t.mock.method(globalThis, "clearTimeout").mock;
    const failed = assert.rejects(admin.connect(), { message: /aborted/ });
    await once(server, "connection");
    await admin.disconnect();
    await failed;
    assert.notEqual(timers().length, 0);
    for (const timer of timers()) assert.ok(cleared.calls.some((call) => call.arguments[0] === timer));
  });

  test("an idle connection sets no timers", async (t) => {
    await using server = createServer(serveVersions);
    const admin = await adminOf(server);
    await admin.connect();
    const timers = recordTimers(t);
    await sleep(20);
    const count = timers().length;
    await admin.disconnect();
    assert.equal(count, 0);
  });
});
