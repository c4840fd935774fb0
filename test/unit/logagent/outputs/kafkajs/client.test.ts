import assert from "node:assert/strict";
import { once } from "node:events";
import { type AddressInfo, createServer, type Server } from "node:net";
import { suite, test } from "node:test";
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

suite("loadKafkajs", () => {
  test("a disconnect fails a pending connect, without waiting for its timeout", async () => {
    await using server = createServer((socket) => socket.on("error", () => undefined).resume());
    const admin = await adminOf(server, { hasTls: true });
    const failed = assert.rejects(admin.connect(), { message: /aborted/ });
    await once(server, "connection");
    await admin.disconnect();
    await failed;
    assert.ok(!process.getActiveResourcesInfo().includes("Timeout"));
  });
});
