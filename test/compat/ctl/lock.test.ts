import assert from "node:assert/strict";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { after, before, suite, test } from "node:test";
import { StoreClient } from "../../../store/client/client.ts";
import { type Background, startEtcdctl, startLogctl } from "../../support/ctl/in-background.ts";
import { etcdctl } from "../../support/etcd/etcd.ts";
import { type RunningStore, STORES } from "../../support/etcd/stores.ts";
import { eventually, runBin, spawnBin, temporaryFolder } from "../../support/process.ts";
import { logctl } from "../../unit/ctl/run-logctl.ts";

const signal = AbortSignal.timeout(240_000);

for (const { name, start } of STORES) {
  suite(`logctl lock and elect, together with etcdctl on ${name}`, () => {
    let store: RunningStore;
    let client: StoreClient;
    let endpoint: string;

    before(async () => {
      store = await start();
      endpoint = store.endpoint;
      client = StoreClient.create({ endpoints: [endpoint] });
    });
    after(async () => {
      client.close();
      await store[Symbol.asyncDispose]();
    });

    /** Waits until the queue has `count` keys, and returns them oldest first. */
    const queued = (queue: string, count: number) =>
      eventually(
        async () => {
          const { kvs } = await client.range(`${queue}/`, {
            prefix: true,
            sortTarget: "create",
            sortOrder: "ascend",
            signal,
          });
          assert.equal(kvs.length, count);
          return kvs;
        },
        { timeoutMs: 30_000 },
      );
    const prints = (tool: Background, text: string) =>
      eventually(() => assert.equal(tool.output(), text), { timeoutMs: 30_000 });
    const withoutIds = (text: string) =>
      text.replace(/"(key|lease)":[^,}]+/g, '"$1":ID').replace(/revision":\d+/g, 'revision":R');

    for (const [verb, ...proposal] of [["lock"], ["elect", "me"]] as const) {
      test(`${verb}: logctl and etcdctl wait for each other in FIFO order`, async () => {
        const args = [verb, verb, ...proposal];
        await using first = await startEtcdctl(args, endpoint);
        await queued(verb, 1);
        await using second = startLogctl(args, endpoint);
        await queued(verb, 2);
        await using leaving = startLogctl(args, endpoint);
        await queued(verb, 3);
        await using third = await startEtcdctl(args, endpoint);
        await queued(verb, 4);
        await using fourth = startLogctl(args, endpoint);
        await queued(verb, 5);
        assert.deepEqual([await leaving.stop(), leaving.output()], [1, ""]);
        assert.equal((await leaving.ended).stderr, "Error: context canceled\n");
        const kvs = await queued(verb, 4);
        const tools = [first, second, third, fourth];
        for (const [index, tool] of tools.entries()) {
          await prints(tool, `${kvs[index]?.key}\n${proposal.join("")}\n`);
          for (const later of tools.slice(index + 1)) assert.equal(later.output(), "");
          assert.equal(await tool.stop(), 0);
        }
        await queued(verb, 0);
      });

      test(`${verb} -w json has the same output and lease TTL as etcdctl`, async () => {
        const seen = [];
        for (const startTool of [startEtcdctl, startLogctl]) {
          await using tool = await startTool([verb, "json", ...proposal, "-w", "json"], endpoint);
          await eventually(() => assert.match(tool.output(), /\}\n$/));
          const [kv] = await queued("json", 1);
          const { grantedTtlSeconds } = await client.leaseTimeToLive(kv?.lease ?? 0n, { signal });
          seen.push([withoutIds(tool.output()), grantedTtlSeconds]);
        }
        assert.deepEqual(seen[1], seen[0]);
      });
    }

    test("elect --listen prints each leader and each of its values, as etcdctl does", async () => {
      await client.put("seen/1", "one", { signal });
      await client.put("seen/2", "two", { signal });
      const args = ["elect", "-l", "seen", "-w", "json"];
      await using ours = startLogctl(args, endpoint);
      await using theirs = await startEtcdctl(args, endpoint);
      const printed = (lines: number) =>
        eventually(() => {
          for (const tool of [ours, theirs]) assert.equal(tool.output().split("\n").length, lines + 1);
        });
      await printed(1);
      await client.put("seen/1", "one again", { signal });
      await printed(2);
      await client.delete("seen/1", { signal });
      await printed(3);
      await client.delete("seen/2", { signal });
      await client.put("seen/3", "three", { signal });
      await printed(4);
      assert.equal(withoutIds(ours.output()), withoutIds(theirs.output()));
      assert.deepEqual([await ours.stop(), await theirs.stop()], [0, 0]);
    });

    test("commands of both tools never run at the same time", async () => {
      const file = path.join(temporaryFolder("lock"), "turns");
      const args = ["lock", "turns", "--", "sh", "-c", 'echo in >> "$0"; sleep 0.05; echo out >> "$0"', file];
      const env = { PATH: process.env.PATH };
      const runs = [1, 2, 3].flatMap(() => [etcdctl(args, { endpoint }), logctl(args, { endpoint, env })]);
      for (const { code, stderr } of await Promise.all(runs)) assert.equal(code, 0, stderr);
      assert.equal(readFileSync(file, "utf8"), "in\nout\n".repeat(6));
    });

    // etcd#9921: a waiter whose lease had expired believed that it held the lock.
    test("a waiter whose lease is revoked fails instead of being elected", async () => {
      await client.put("late/holder", "", { signal });
      await using waiter = startLogctl(["elect", "late", "me"], endpoint);
      const [, own] = await queued("late", 2);
      await client.leaseRevoke(own?.lease ?? 0n, { signal });
      await client.delete("late/holder", { signal });
      const { code, stdout, stderr } = await waiter.ended;
      assert.deepEqual([code, stdout.toString(), stderr], [1, "", "Error: elect: session expired\n"]);
    });

    // The remaining tests do not depend on the server.
    if (name !== "logstore") return;

    test("a command's output, exit code and environment are handled as in etcdctl", async () => {
      const env = { ETCDCTL_ENDPOINTS: endpoint };
      const shown = 'echo "$ETCD_LOCK_KEY $ETCD_LOCK_REV" | tr -s 0-9a-f x; echo problem >&2; cat; exit 7';
      const args = ["lock", "run", "--", "sh", "-c", shown];
      const options = { env, stdin: "not for the command" };
      assert.deepEqual(await runBin("logctl", args, options), await etcdctl(args, options));
      for (const command of [
        ["true"],
        ["no-such-program"],
        ["./no/such"],
        ["/dev/null"],
        ["sh", "-c", "kill $$"],
      ]) {
        const words = ["lock", "run", "--", ...command];
        const ours = await logctl(words, { env: { ...env, PATH: process.env.PATH } });
        assert.deepEqual({ ...ours, stdout: ours.stdout.toString() }, await etcdctl(words, { env }));
      }
      await queued("run", 0);
    });

    test("a signal to logctl does not release the lock until the command has exited", async () => {
      const go = path.join(temporaryFolder("lock"), "go");
      const script = 'echo started; until [ -e "$0" ]; do sleep 0.02; done; exit 3';
      await using holder = await spawnBin("logctl", ["lock", "held", "--", "sh", "-c", script, go], {
        env: { ETCDCTL_ENDPOINTS: endpoint },
        readyLine: "started",
      });
      const stopped = holder.stop({ timeoutMs: 60_000 });
      await using next = startLogctl(["lock", "held"], endpoint);
      await queued("held", 2);
      assert.equal(next.output(), "");
      writeFileSync(go, "");
      assert.deepEqual(await stopped, { code: 3, signal: null });
      await eventually(() => assert.match(next.output(), /^held\//));
    });

    test("a holder that loses its lease reports it and terminates its command", async () => {
      const started = path.join(temporaryFolder("lock"), "started");
      await using plain = startLogctl(["lock", "lost/plain"], endpoint);
      await using running = startLogctl(
        ["lock", "lost/running", "--", "/bin/sh", "-c", ': > "$0"; exec sleep 600', started],
        endpoint,
      );
      await eventually(() => assert.ok(existsSync(started) && plain.output() !== ""));
      for (const { lease } of await queued("lost", 2)) await client.leaseRevoke(lease, { signal });
      for (const { code, stderr } of await Promise.all([plain.ended, running.ended])) {
        assert.deepEqual([code, stderr], [1, "Error: session expired\n"]);
      }
    });

    test("a waiter keeps its place while the store restarts and compacts", async () => {
      await client.put("restart/holder", "", { signal });
      await using waiter = startLogctl(["lock", "restart", "--ttl=600"], endpoint);
      const [, own] = await queued("restart", 2);
      await store.restart();
      await eventually(() => client.put("other", "1", { signal }));
      const { header } = await client.delete("restart/holder", { signal });
      await client.compact(header.revision, { signal });
      await prints(waiter, `${own?.key}\n\n`);
    });
  });
}
