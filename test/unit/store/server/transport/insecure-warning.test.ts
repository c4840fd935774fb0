import assert from "node:assert/strict";
import { test } from "node:test";
import { pino } from "pino";
import { loadStoreConfig } from "../../../../../conf/store/load.ts";
import { warnIfInsecure } from "../../../../../store/server/transport/insecure-warning.ts";

function warnedOf(url: string, { flags = [] as readonly string[], hasLogins = false } = {}): unknown[] {
  const command = loadStoreConfig(
    [`--listen-client-urls=${url}`, `--advertise-client-urls=${url}`, ...flags],
    {},
  );
  assert.ok(command.kind === "run");
  const urls: unknown[] = [];
  const logger = pino({}, { write: (line) => void urls.push(...JSON.parse(line).urls) });
  warnIfInsecure(command.settings, { hasLogins, logger });
  return urls;
}

test("warnIfInsecure() names each non-loopback URL that lacks TLS or authentication", () => {
  const [plain, secure] = ["http://0.0.0.0:2379", "https://0.0.0.0:2379"];
  assert.deepEqual(warnedOf("http://localhost:2379"), []);
  assert.deepEqual(warnedOf(plain, { hasLogins: true }), [plain]);
  assert.deepEqual(warnedOf(secure, { flags: ["--auto-tls"] }), [secure]);
  assert.deepEqual(warnedOf(secure, { flags: ["--auto-tls"], hasLogins: true }), []);
  assert.deepEqual(warnedOf(secure, { flags: ["--auto-tls", "--trusted-ca-file=/ca"] }), []);
  const peer = "http://[::]:2380";
  assert.deepEqual(warnedOf("http://[::1]:2379", { flags: [`--listen-peer-urls=${peer}`] }), [peer]);
});
