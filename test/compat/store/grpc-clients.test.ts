import assert from "node:assert/strict";
import path from "node:path";
import { test } from "node:test";
import { ensureH2spec } from "../../support/deps/h2spec.ts";
import { ensurePythonPackages } from "../../support/deps/language-packages.js";
import { etcdctl } from "../../support/etcd/etcd.ts";
import { startLogstore } from "../../support/etcd/logstore.ts";
import { run, temporaryFolder } from "../../support/process.ts";
import { HANDLERS } from "../../unit/store/http2/connection-fixture.ts";
import { ADAPTERS } from "../../unit/store/server/transport/adapter-fixture.ts";

test("logstore passes all of h2spec in strict mode", async () => {
  const h2spec = await ensureH2spec();
  // One h2spec case opens the maximum number of streams.
  await using store = await startLogstore({
    folder: temporaryFolder("clients"),
    args: ["--max-concurrent-streams=100"],
  });
  const args = ["--host=127.0.0.1", `--port=${new URL(store.endpoint).port}`, "--strict", "--timeout=20"];
  const { stdout } = await run(h2spec, args, { timeoutMs: 120_000 });
  assert.equal(
    stdout.trim().split("\n").at(-1),
    "146 tests, 146 passed, 0 skipped, 0 failed",
    stdout.slice(-3000),
  );
});

for (const transport of ["own", "grpc-js"]) {
  test(`logstore --grpc-transport ${transport} serves Go's client`, async () => {
    await using store = await startLogstore({
      folder: temporaryFolder("clients"),
      args: [`--grpc-transport=${transport}`],
    });
    const ctl = (line: string, stdin = "") =>
      etcdctl(["--dial-timeout=30s", "--command-timeout=30s", ...line.split(" ")], {
        endpoint: store.endpoint,
        stdin,
      });
    const value = "0123456789".repeat(100_000);
    assert.equal((await ctl("put large", value)).stdout, "OK\n");
    assert.ok((await ctl("get large --print-value-only")).stdout === `${value}\n`);
    assert.match((await ctl("get large --rev=9")).stderr, /required revision is a future revision/);
    const lease = (await ctl("lease grant 600")).stdout.split(" ")[1];
    assert.match((await ctl(`lease keep-alive --once ${lease}`)).stdout, /TTL\(600\)/);
    // Only the store's own transport serves HTTP/1.
    assert.equal(
      await fetch(store.endpoint).then(
        () => "own",
        () => "grpc-js",
      ),
      transport,
    );
  });
}

for (const { name, withAdapter } of ADAPTERS) {
  test(`${name} serves Python's client`, async () => {
    const PYTHONPATH = await ensurePythonPackages(
      path.join(import.meta.dirname, "../../support/deps/recipes/grpcio"),
    );
    await withAdapter(HANDLERS, async ({ port }) => {
      const args = [path.join(import.meta.dirname, "grpc-client.py"), `127.0.0.1:${port}`];
      const { code, stdout, stderr } = await run("python3", args, { env: { PYTHONPATH } });
      assert.equal(code, 0, stderr);
      assert.deepEqual(JSON.parse(stdout), {
        NoCompression: true,
        Deflate: true,
        Gzip: true,
        parallel: true,
        unknown: "UNIMPLEMENTED",
        large: "RESOURCE_EXHAUSTED",
      });
    });
  });
}
