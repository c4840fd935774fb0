import assert from "node:assert/strict";
import { test } from "node:test";
import { loadStoreConfig } from "../../../../conf/store/load.ts";

function ignoredOf(line: string): readonly string[] {
  const command = loadStoreConfig(line.split(" "), {});
  assert.equal(command.kind, "run");
  return command.warnings.flatMap(({ names }) => names);
}

for (const [flag, needed] of [
  ["--console-prefix=/other", "--listen-console-urls=http://127.0.0.1:2382"],
  ["--auto-compaction-mode=revision", "--auto-compaction-retention=100"],
  ["--compact-hash-check-time=5m", "--feature-gates=CompactHashCheck=true"],
  ["--discovery-user=a:b", "--discovery-endpoints=127.0.0.1:1 --discovery-token=t"],
  ["--discovery-dial-timeout=9s", "--discovery=http://127.0.0.1:1/v2/keys/t"],
] as const)
  test(`loadStoreConfig() warns of ${flag} without ${needed}`, () => {
    assert.deepEqual(ignoredOf(flag), [flag.split("=")[0]]);
    assert.deepEqual(ignoredOf(`${flag} ${needed}`), []);
  });

test("loadStoreConfig() warns of --auth-token-ttl with a JWT, which has its own", () => {
  assert.deepEqual(ignoredOf("--auth-token=jwt,sign-method=HS256,priv-key=k --auth-token-ttl=9"), [
    "--auth-token-ttl",
  ]);
});

test("loadStoreConfig() does not warn of a flag that has its default", () => {
  assert.deepEqual(ignoredOf("--auto-compaction-mode=periodic --discovery-dial-timeout=2s"), []);
});
