import assert from "node:assert/strict";
import { rmSync, writeFileSync } from "node:fs";
import path from "node:path";
import { suite, test } from "node:test";
import { startSecuredStore } from "../../interop/etcd-clients/secured-store.ts";
import { type Example, ExampleFixture } from "./example-fixture.ts";

/** For a holder whose lease the test revokes. It notices within a third of the TTL. */
const LEASE = { ttlSeconds: 21 };
/** Never expires during the test, however long a store restart takes. */
const LONG_LEASE = { ttlSeconds: 600 };
/** For tests that also pass if the lease expires. */
const SHORT_LEASE = { ttlSeconds: 4 };

/** A command that logs its start and end to the file `journal`. It runs as long as the file `busy` exists. */
const job = (name: string) => [
  "sh",
  "-c",
  `trap 'echo stopped $0 >> journal; exit 1' TERM
   echo $ETCD_LOCK_REV >> revisions; echo began $0 >> journal
   while [ -e busy ]; do sleep 0.2; done; echo finished $0 >> journal`,
  name,
];

suite("examples/", { concurrency: true }, () => {
  test("register.sh and discover.js: the list survives a lost lease, a restart and a compaction, and drops stopped services", async () => {
    await using fixture = await ExampleFixture.open();
    const web1 = await fixture.start(["register.sh", "/services/web1", "10.0.0.1:80"], SHORT_LEASE);
    const finder = await fixture.start(["node", "discover.js", "/services/"], SHORT_LEASE);
    const listed = (services: Record<string, string>) =>
      fixture.until(() =>
        assert.equal(
          finder
            .output()
            .match(/^\{.*$/gm)
            ?.at(-1),
          JSON.stringify(services),
        ),
      );
    const one = { "/services/web1": "10.0.0.1:80" };
    await listed(one);

    await fixture.until(async () =>
      fixture.ctl("lease", "revoke", (await fixture.keys("/services/"))[0]?.lease ?? ""),
    );
    await fixture.until(async () => assert.equal((await fixture.keys("/services/")).length, 1));
    await fixture.ctl("put", "/services/old", "x");
    await listed({ "/services/old": "x", ...one });

    // The finder is paused through a restart and a change, whose history is then compacted.
    finder.signal("SIGSTOP");
    await fixture.store.restart();
    await fixture.ctl("del", "/services/old");
    await fixture.compact();
    finder.signal("SIGCONT");
    await listed(one);

    // Its lease outlasts the test, so only its own revocation can remove it from the list.
    const web2 = await fixture.start(["register.sh", "/services/web2", "10.0.0.2:80"], LONG_LEASE);
    await listed({ ...one, "/services/web2": "10.0.0.2:80" });
    web2.signal("SIGTERM");
    await listed(one);
    web1.signal("SIGKILL");
    await listed({});
  });

  test("register.sh and discover.js read TLS settings and credentials from the same variables", async () => {
    await using fixture = await ExampleFixture.open();
    await using secured = await startSecuredStore("logstore", "password");
    const { STORE_PORT, STORE_CA = "", STORE_PASSWORD } = secured.variables;
    const env = {
      ETCDCTL_ENDPOINTS: `https://localhost:${STORE_PORT}`,
      ETCDCTL_CACERT: STORE_CA,
      ETCDCTL_USER: `app:${STORE_PASSWORD}`,
    };
    const finder = await fixture.start(["node", "discover.js", "/app/"], { ...LEASE, env });
    await fixture.until(() => assert.match(finder.output(), /^\{\}$/m));
    await fixture.start(["register.sh", "/app/web1", "a"], { ...LEASE, env });
    await fixture.until(() => assert.match(finder.output(), /^\{"\/app\/web1":"a"\}$/m));
  });

  test("lead.sh: leadership survives a restart and a compaction, and passes on after a lost lease or a stop", async () => {
    await using fixture = await ExampleFixture.open();
    writeFileSync(path.join(fixture.folder, "busy"), "");
    const stand = (name: string, lease = LEASE) =>
      fixture.start(["lead.sh", "/election", name, ...job(name)], lease);
    const queue = (names: readonly string[]) =>
      fixture.until(async () => {
        const keys = await fixture.keys("/election/");
        assert.deepEqual(
          keys.map(({ value }) => value),
          names,
        );
        return keys;
      });
    await stand("a");
    await queue(["a"]);
    const b = await stand("b", LONG_LEASE);
    const [leader] = await queue(["a", ""]);
    await fixture.until(() => assert.deepEqual(fixture.lines("journal"), ["began a"]));

    await fixture.ctl("lease", "revoke", leader?.lease ?? "");
    const [next] = await queue(["b", ""]);
    const journal = ["began a", "began b", "stopped a"];
    await fixture.until(() => assert.deepEqual(fixture.lines("journal").sort(), journal));

    await fixture.compact();
    await fixture.store.restart();
    assert.deepEqual((await fixture.keys("/election/"))[0], next);
    assert.deepEqual(fixture.lines("journal").sort(), journal);

    b.signal("SIGTERM");
    await queue(["a"]);
    await fixture.until(() => assert.deepEqual(fixture.lines("journal").slice(3), ["stopped b", "began a"]));
    const [first = 0, second = 0, third = 0] = fixture.lines("revisions").map(Number);
    assert.ok(first < second && second < third, `${fixture.lines("revisions")}`);
  });

  test("cron-once.sh: a run completes once, despite a failure, a lost lease, a restart and a compaction", async () => {
    await using fixture = await ExampleFixture.open();
    const busy = path.join(fixture.folder, "busy");
    const cron = (run: string, command: readonly string[], lease = LONG_LEASE) =>
      fixture.start(["cron-once.sh", "/cron/report", run, ...command], lease);
    const codeOf = ({ exited, output }: Example) => {
      let code: number | null | undefined;
      void exited.then((exit) => {
        code = exit.code;
      });
      return fixture.until(() => (code === undefined ? assert.fail(output()) : code));
    };
    const waiting = (count: number) =>
      fixture.until(async () => assert.equal((await fixture.keys("/cron/report/lock/")).length, count));
    await fixture.ctl("put", "/cron/report/done", "day 1");
    assert.equal(await codeOf(await cron("day 2", ["sh", "-c", "exit 7"])), 7);
    assert.equal(await codeOf(await cron('a"b', ["true"])), 2);

    writeFileSync(busy, "");
    const a = await cron("day 2", ["sh", "-c", '"$@"; true', "script", ...job("a")], LEASE);
    await fixture.until(() => assert.deepEqual(fixture.lines("journal"), ["began a"]));
    const b = await cron("day 2", job("b"));
    await waiting(2);
    const c = await cron("day 2", job("c"));
    await waiting(3);

    await fixture.ctl("lease", "revoke", (await fixture.keys("/cron/report/lock/"))[0]?.lease ?? "");
    assert.equal(await codeOf(a), 1);
    await fixture.until(() =>
      assert.deepEqual(fixture.lines("journal").sort(), ["began a", "began b", "stopped a"]),
    );

    // The job finishes while the store is down.
    await fixture.compact();
    await fixture.store.kill();
    rmSync(busy);
    await fixture.store.restart();
    assert.deepEqual([await codeOf(b), await codeOf(c)], [0, 0]);
    assert.deepEqual(fixture.lines("journal").slice(3), ["finished b"]);
    assert.equal(await fixture.ctl("get", "--prefix", "/cron/"), "/cron/report/done\nday 2\n");
  });

  test("work.js: each job gets exactly one report, despite failures of workers, leases and the store", async () => {
    await using fixture = await ExampleFixture.open();
    const busy = path.join(fixture.folder, "busy");
    writeFileSync(busy, "");
    const ids = Array.from({ length: 12 }, (_, index) => String(index + 1));
    for (const id of ids) await fixture.ctl("put", `/workers/jobs/${id}`, id);
    const square = ["sh", "-c", "while [ -e busy ]; do sleep 0.2; done; echo $(($0 * $0))"];
    const start = (name: string) => fixture.start(["node", "work.js", name, ...square], SHORT_LEASE);
    const [dead, frozen] = await Promise.all([start("dead"), start("frozen"), start("c"), start("d")]);
    const claimers = async () => (await fixture.keys("/workers/claims/")).map(({ value }) => value).sort();
    await fixture.until(async () => assert.deepEqual(await claimers(), ["c", "d", "dead", "frozen"]));

    dead.signal("SIGKILL");
    frozen.signal("SIGSTOP");
    await fixture.compact();
    await fixture.store.kill();
    rmSync(busy);
    await fixture.store.restart();
    await fixture.until(async () => assert.deepEqual(await fixture.keys("/workers/jobs/"), []));
    const reports = await fixture.keys("/workers/reports/");
    assert.deepEqual(
      Object.fromEntries(reports.map(({ key, value }) => [key, JSON.parse(value).output])),
      Object.fromEntries(ids.map((id) => [`/workers/reports/${id}`, `${Number(id) ** 2}\n`])),
    );

    // The worker resumes with a job that another worker has already reported.
    const outputBefore = frozen.output();
    frozen.signal("SIGCONT");
    await fixture.until(() =>
      assert.match(frozen.output().slice(outputBefore.length), /claim was lost|starting over/),
    );
    assert.deepEqual(await fixture.keys("/workers/"), reports);
    assert.doesNotMatch(
      await fixture.ctl("get", "--prefix", "/workers/", "-w", "fields"),
      /"Version" : (?!1\n)/,
    );
  });
});
