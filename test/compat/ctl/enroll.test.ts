import assert from "node:assert/strict";
import { readFile, writeFile } from "node:fs/promises";
import path from "node:path";
import { after, before, suite, test } from "node:test";
import { parse } from "yaml";
import { StoreClient } from "../../../store/client/client.ts";
import { type RunningStore, STORES } from "../../support/etcd/stores.ts";
import { eventually, spawnBin, temporaryFolder } from "../../support/process.ts";
import { logctl } from "../../unit/ctl/run-logctl.ts";

const signal = AbortSignal.timeout(240_000);
const WAIT = { timeoutMs: 60_000 };

for (const { name, start } of STORES) {
  suite(`logctl fleet enroll, on ${name} with auth enabled`, () => {
    let store: RunningStore;
    let root: StoreClient;

    const asRoot = async (...args: string[]) => {
      const { code, stdout, stderr } = await logctl([...args, "--user=root:secret"], {
        endpoint: store.endpoint,
      });
      assert.equal(code, 0, stderr);
      return { stdout: stdout.toString(), stderr };
    };
    const enroll = (...args: string[]) => asRoot("fleet", "enroll", ...args);
    const clientOf = (yaml: string) => {
      const { endpoints, username: user, password } = parse(yaml).store;
      return StoreClient.create({ endpoints, credentials: { user, password } });
    };

    before(async () => {
      store = await start(["--bcrypt-cost=4"]);
      root = StoreClient.create({
        endpoints: [store.endpoint],
        credentials: { user: "root", password: "secret" },
      });
      const early = await enroll("--ip=early");
      assert.match(early.stderr, /^Warning: authentication is disabled in the store; .*auth enable/);
      await asRoot("user", "add", "root:secret");
      await asRoot("auth", "enable");
    });
    after(async () => {
      root.close();
      await store[Symbol.asyncDispose]();
    });

    test("real agents have all the permissions they need with the printed config", async () => {
      const { stdout, stderr } = await enroll("--ip", "fd00::7", "--prefix", "/fleet/");
      assert.equal(stderr, "");
      const folder = temporaryFolder("enrolled");
      const startAgent = async (name: string) => {
        const config = path.join(folder, `${name}.yaml`);
        await writeFile(
          config,
          `${stdout}sink: {type: file, path: ${name}-out}\ndataDir: ${name}-data\nallow: ["**"]\nhttp: off\n`,
        );
        return spawnBin("logagent", ["run", "--config", config], { env: { LOGAGENT_LOG_LEVEL: "debug" } });
      };
      const keys = async (prefix: string) => (await root.range(prefix, { prefix: true, signal })).kvs;
      await writeFile(path.join(folder, "a.log"), "a line\n");
      await using first = await startAgent("first");
      await eventually(async () => assert.equal((await keys("/fleet/fd00::7/status")).length, 1), WAIT);

      await root.put(
        "/fleet/fd00::7/collect_config",
        JSON.stringify([{ path: path.join(folder, "a.log"), topic: "t" }]),
        { signal },
      );
      await eventually(
        async () => assert.equal(await readFile(path.join(folder, "first-out/t.log"), "utf8"), "a line\n"),
        WAIT,
      );
      await eventually(async () => assert.equal((await keys("/.logagent/seen/fleet/")).length, 1), WAIT);

      await eventually(
        async () => assert.equal((await keys("/fleet/fd00::7/questions/epochs")).length, 1),
        WAIT,
      );

      await using second = await startAgent("second");
      await eventually(async () => assert.equal((await keys("/fleet/fd00::7/status/")).length, 1), WAIT);
      await first.waitForLine("identity-contested", WAIT);

      await second.stop();
      await first.stop();
      // An agent logs every failed call, including the revocation of its lease.
      assert.doesNotMatch(first.output() + second.output(), /permission denied/);
    });

    test("the enrolled user has no other permissions", async () => {
      using agent = clientOf((await enroll("--ip", "10.0.0.1")).stdout);
      const { id: lease } = await agent.leaseGrant(600, { signal });
      await agent.put("/logagent/10.0.0.1/status", "{}", { lease, signal });
      assert.ok((await agent.leaseKeepAlive(lease, { signal })).ttlSeconds > 0);
      for (const forbidden of [
        () => agent.put("/logagent/10.0.0.1/collect_config", "[]", { signal }),
        () => agent.delete("/logagent/10.0.0.1/collect_config", { signal }),
        () => agent.put("/logagent/10.0.0.1/status2", "", { signal }),
        () => agent.get("/logagent/10.0.0.10/collect_config", { signal }),
        () => agent.put("/logagent/10.0.0.10/status", "", { signal }),
        () => agent.put("/.logagent/seen/logagent/10.0.0.10/collect_config", "", { signal }),
        () => agent.range("/logagent/", { prefix: true, signal }),
        () => agent.auth.userList({ signal }),
      ]) {
        await assert.rejects(forbidden, { code: "Rejected", detail: "etcdserver: permission denied" });
      }
    });

    test("a second run changes nothing, and the first password stays valid", async () => {
      const first = await enroll("--ip=twice");
      const { authRevision } = await root.auth.status({ signal });
      const second = await enroll("--ip=twice");
      assert.equal((await root.auth.status({ signal })).authRevision, authRevision);
      assert.equal(second.stdout, first.stdout.replace(/ {2}password: .*\n/, ""));
      assert.match(second.stderr, /^Note: user logagent-twice already exists/);
      using agent = clientOf(first.stdout);
      await agent.get("/logagent/twice/collect_config", { signal });
    });

    test("a role that predates groups gets the new permissions without a warning", async () => {
      await asRoot("role", "add", "logagent-older");
      await asRoot("role", "grant-permission", "logagent-older", "read", "/logagent/older/collect_config");
      const { stdout, stderr } = await enroll("--ip=older");
      assert.equal(stderr, "");
      using agent = clientOf(stdout);
      assert.equal((await agent.get("/logagent/groups/web/collect_config", { signal })).kv, undefined);
    });

    test("restores missing permissions, and warns about extra ones", async () => {
      await enroll("--ip=repaired");
      const whole = (await asRoot("user", "get", "logagent-repaired", "--detail")).stdout;
      await asRoot("role", "revoke-permission", "logagent-repaired", "/logagent/repaired/status");
      await asRoot(
        "role",
        "grant-permission",
        "logagent-repaired",
        "readwrite",
        "/logagent/repaired/collect_config",
        "--prefix",
      );
      await asRoot("user", "revoke-role", "logagent-repaired", "logagent-repaired");
      await enroll("--ip=repaired");
      assert.equal((await asRoot("user", "get", "logagent-repaired", "--detail")).stdout, whole);
      await asRoot("role", "grant-permission", "logagent-repaired", "read", "more");
      await asRoot("user", "grant-role", "logagent-repaired", "logagent-early");
      assert.match(
        (await enroll("--ip=repaired")).stderr,
        /has more permissions.*\n.*also has other roles: logagent-early\n$/,
      );
    });

    test("--new-password replaces the password, or sets one for a user without", async () => {
      const without = await enroll("--ip=renewed", "--name=web1", "--no-password");
      assert.doesNotMatch(without.stdout, /username|password/);
      assert.match(without.stderr, /common name web1\n$/);
      const renew = async () =>
        clientOf((await enroll("--ip=renewed", "--name=web1", "--new-password", "-w", "json")).stdout);
      using old = await renew();
      using renewed = await renew();
      await renewed.get("/logagent/renewed/collect_config", { signal });
      await assert.rejects(old.get("/logagent/renewed/collect_config", { signal }), {
        code: "Unauthenticated",
      });
    });

    test("the password prompt goes to stderr, not into the printed config", async () => {
      const { stdout, stderr } = await logctl(["fleet", "enroll", "--ip=007", "--user=root"], {
        endpoint: store.endpoint,
        stdin: "secret\n",
      });
      assert.deepEqual([parse(stdout.toString()).ip, stderr], ["007", "Password: \n"]);
    });

    test("a usage error creates no user and no role", async () => {
      const { authRevision } = await root.auth.status({ signal });
      for (const line of [
        "",
        "--ip=auto",
        "--ip=a/b",
        "--ip=",
        "--ip=a --name=root",
        "--ip=a --no-password --new-password",
        "--ip=a -w table",
      ]) {
        const args = `fleet enroll --user=root:secret ${line}`.trim().split(" ");
        assert.equal((await logctl(args, { endpoint: store.endpoint })).code, 2, line);
      }
      assert.equal((await root.auth.status({ signal })).authRevision, authRevision);
    });
  });
}
