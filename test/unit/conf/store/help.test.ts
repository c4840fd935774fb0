import assert from "node:assert/strict";
import { test } from "node:test";
import { storeFlagsSchema } from "../../../../conf/store/flags.ts";
import { proxyHelp, storeHelp } from "../../../../conf/store/help.ts";
import { gatewayFlagsSchema, grpcProxyFlagsSchema } from "../../../../conf/store/proxy-flags.ts";

const defaultsIn = (help: string) =>
  [...help.matchAll(/^ {2}--(\S+) '(.*)'$/gm)].map(([, name, value]) => [name, value]);

test("storeHelp() lists every flag once, under a heading", () => {
  const help = storeHelp();
  assert.deepEqual(
    defaultsIn(help).map(([name]) => name),
    Object.keys(storeFlagsSchema.shape),
  );
  assert.match(help, /^Member:\n {2}--name 'default'$/m);
  assert.match(help, /^TLS for clients:\n {2}--cert-file ''$/m);
});

test("storeHelp() shows each default in a form that the flag accepts", () => {
  const shown = Object.fromEntries(defaultsIn(storeHelp()));
  assert.equal(shown["grpc-keepalive-interval"], "2h");
  assert.deepEqual(storeFlagsSchema.parse(shown), storeFlagsSchema.parse({}));
});

test("storeHelp() and proxyHelp() fit into 100 columns", () => {
  const helps = [
    storeHelp(),
    proxyHelp("gateway", gatewayFlagsSchema.shape),
    proxyHelp("grpc-proxy", grpcProxyFlagsSchema.shape),
  ];
  assert.deepEqual(
    helps.flatMap((help) => help.split("\n")).filter((line) => line.length > 100),
    [],
  );
});
