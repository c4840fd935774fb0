import assert from "node:assert/strict";
import { test } from "node:test";
import { socketAddressText } from "../../../../../base/net/address.ts";
import { loadStoreConfig } from "../../../../../conf/store/load.ts";
import { consoleArguments, nodeTlsFlags } from "../../../../../store/server/console/console-arguments.ts";

function commandOf(flags: string): string {
  const command = loadStoreConfig(flags.split(" "), {});
  assert.ok(command.kind === "run");
  const { settings } = command;
  const bound = settings.clientAddresses.map((one) => ({ flag: one.flag, address: socketAddressText(one) }));
  return [...nodeTlsFlags(settings.clientTls), ...consoleArguments(settings, bound)].join(" ");
}

test("consoleArguments() advertises a console on a wildcard address under the store's client host name", () => {
  const clients =
    "--listen-client-urls=http://0.0.0.0:2379 --advertise-client-urls=http://127.0.0.1:2379,http://store1:2379";
  assert.match(
    commandOf(`${clients} --listen-console-urls=http://0.0.0.0:2382`),
    /--advertise-url=http:\/\/store1:2382 --prefix=\/logagent --endpoints=http:\/\/127.0.0.1:2379$/,
  );
});

test("consoleArguments() prefers the store's TLS endpoint, and keeps its minimum TLS version", () => {
  const clients =
    "--listen-client-urls=http://127.0.0.1:1,https://[::]:2 --advertise-client-urls=https://store1:2";
  assert.match(
    commandOf(`${clients} --auto-tls --tls-min-version=TLS1.3 --listen-console-urls=https://127.0.0.1:2382`),
    /^--tls-min-v1.3 console --logins-only .*fixtures\/client\/key.pem .*--endpoints=https:\/\/\[::1\]:2 /,
  );
});

test("logstore rejects inconsistent console flags before it opens its data", () => {
  assert.throws(() => commandOf("--listen-console-urls=https://127.0.0.1:2382"), /requires --cert-file/);
  assert.throws(() => commandOf("--listen-console-urls=http://store1:2382"), /an IP address/);
  assert.throws(
    () => commandOf("--advertise-console-url=http://store1:2382"),
    /requires --listen-console-urls/,
  );
});
