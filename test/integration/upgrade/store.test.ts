// Today's store on the data folders and snapshots of the releases.
import assert from "node:assert/strict";
import path from "node:path";
import { suite, test } from "node:test";
import { freePort, spawnBin } from "../../support/process.ts";
import { logctl } from "../../unit/ctl/run-logctl.ts";
import { extractFixture, RELEASES } from "./fixture.ts";
import { assertStoreState, BACKEND_REVISION, CALL, connect, hasAuth, LEASE, ROOT } from "./store-state.ts";

async function startStore(dataDir: string) {
  const endpoint = `http://127.0.0.1:${await freePort()}`;
  const args = [
    `--data-dir=${dataDir}`,
    `--listen-client-urls=${endpoint}`,
    `--advertise-client-urls=${endpoint}`,
    "--listen-peer-urls=http://127.0.0.1:0",
  ];
  const running = await spawnBin("logstore", args, { readyLine: "ready to serve client requests" });
  return Object.assign(running, { endpoint });
}

async function snapshot(...args: readonly string[]): Promise<string> {
  const { code, stdout, stderr } = await logctl(["snapshot", ...args]);
  assert.equal(code, 0, stderr);
  return stdout.toString();
}

for (const release of RELEASES) {
  suite(`logstore after an upgrade from ${release}`, () => {
    const login = hasAuth(release) ? ROOT : undefined;

    test("serves the backend and the WAL entries that were not applied to it, and accepts writes", async () => {
      const dataDir = path.join(extractFixture(release, "store"), "data");
      // The store could rebuild everything from the WAL, so read the backend on its own first.
      const backend = JSON.parse(await snapshot("status", path.join(dataDir, "member", "db"), "-w", "json"));
      assert.equal(backend.revision, BACKEND_REVISION);
      {
        await using store = await startStore(dataDir);
        await assertStoreState(release, store.endpoint);
        using client = connect(store.endpoint, login);
        const { header } = await client.put("app/color", "purple", CALL);
        assert.equal(header.revision, 15);
        await client.leaseRevoke(LEASE, CALL);
        assert.doesNotMatch(store.output(), /"level":[56]0/);
        await store.kill();
      }

      await using store = await startStore(dataDir);
      using client = connect(store.endpoint, login);
      const { header, kvs } = await client.range("app/", { ...CALL, prefix: true });
      assert.equal(header.revision, 16);
      assert.deepEqual(
        kvs.map(({ key, value, version }) => [`${key}`, `${value}`, version]),
        [
          ["app/color", "purple", 5],
          ["app/new", "only in the WAL", 1],
        ],
      );
    });

    test("restores the release's snapshot", async () => {
      const folder = extractFixture(release, "snapshot");
      const dataDir = path.join(folder, "restored");
      await snapshot("restore", path.join(folder, "backup.db"), `--data-dir=${dataDir}`);
      await using store = await startStore(dataDir);
      await assertStoreState(release, store.endpoint);
    });
  });
}
