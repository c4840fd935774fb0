import assert from "node:assert/strict";
import { after, before, suite, test } from "node:test";
import { digestOf, rolloutPercentile } from "../../../conf/fleet/staging.ts";
import { Interrupted } from "../../../ctl/errors.ts";
import type { StoreClient } from "../../../store/client/client.ts";
import { startLogctl } from "../../support/ctl/in-background.ts";
import { type HarnessStore, openClient, STORES } from "../../support/harness.ts";
import { eventually } from "../../support/process.ts";
import { fakeFleet, listOf } from "../../unit/ctl/fleet/fake-fleet.ts";
import { statusOf } from "../../unit/ctl/fleet/status-fixture.ts";
import { logctl } from "../../unit/ctl/run-logctl.ts";

const signal = AbortSignal.timeout(240_000);
const ACCEPTS = { allow: ["/var/log/**"], variables: {} };
const WEB = "groups/web/collect_config";

for (const [name, start] of Object.entries(STORES)) {
  suite(`logctl with groups, against ${name}`, () => {
    let store: HarnessStore;
    let client: StoreClient;
    before(async () => {
      store = await start();
      client = openClient(store.endpoint);
    });
    after(async () => {
      client.close();
      await store[Symbol.asyncDispose]();
    });

    const run = async (...args: string[]) => {
      const { code, stdout, stderr } = await logctl(args, { endpoint: store.endpoint });
      return { code, stdout: stdout.toString(), stderr };
    };

    /** Host a is in web by its key and in eu by its config file, and turns one entry off. Host b is in web. */
    const harness = async () => {
      const fleet = fakeFleet(client, signal);
      const revisions = {
        web: await fleet.put(WEB, listOf("one", "two", "three")),
        eu: await fleet.put("groups/eu/collect_config", [{ path: "/var/log/one.log", topic: "eu" }]),
        own: await fleet.put("a/collect_config", [{ path: "/var/log/two.log", off: true }, ...listOf("own")]),
        groups: await fleet.put("a/groups", "web"),
      };
      await fleet.put("b/groups", "web");
      await fleet.apply("a", { groups: ["eu"], accepts: ACCEPTS });
      await fleet.apply("b", { accepts: ACCEPTS });
      const exec = (...args: string[]) => run(...args, "--prefix", fleet.prefix);
      const text = async (...args: string[]) => (await exec(...args)).stdout.replaceAll(fleet.prefix, "");
      const json = async (...args: string[]) => JSON.parse(await text(...args, "-w", "json"));
      const ids = async (...args: string[]) =>
        (await json("agents", ...args)).map(({ agent }: { agent: string }) => agent).join();
      const set = (key: string, value: unknown) =>
        run("put", `${fleet.prefix}/${key}`, typeof value === "string" ? value : JSON.stringify(value));
      return { ...fleet, revisions, exec, text, json, ids, set };
    };

    test("agents reports conflicts, groups without a list, outdated agents, and hosts that have only groups", async () => {
      const fleet = await harness();
      await fleet.put("away/groups", "wbe");
      await fleet.put("old/groups", "web");
      await fleet.putStatus("old", { config: { applied: 0 } });
      await fleet.put("groups/status/collect_config", []);
      const agents: Record<string, unknown>[] = await fleet.json("agents");
      assert.deepEqual(
        agents.map(({ agent, state, configState, groups, problems }) => [
          agent,
          state,
          configState,
          groups,
          problems,
        ]),
        [
          [
            "a",
            "alive",
            "applied",
            ["eu", "web"],
            ["groups eu and web have different entries for /var/log/one.log: the one in eu is used"],
          ],
          ["away", "absent", "unknown", ["wbe"], ["group wbe has no collect config, did you mean web?"]],
          ["b", "alive", "applied", ["web"], []],
          [
            "old",
            "alive",
            "none",
            ["web"],
            ["the agent ignores group web: version 1.2.3 does not support groups"],
          ],
        ],
      );
      assert.match(await fleet.text("agents"), /│ +GROUPS +│ +PROBLEMS +│\n.*\n│ a +│.* eu, web │/);
      assert.match(
        await fleet.text("agents", "old"),
        /does not support groups \[groups-unsupported\]\n +→ upgrade the agent/,
      );
      const page = await fleet.text("agents", "a");
      assert.match(
        page,
        /^groups: eu, web\n.*have different entries.*\n +→ make the two entries identical/ms,
      );
      assert.match(page, /│ +3 │ \/var\/log\/three\.log │ three │ healthy │.* web +│/);
    });

    test("agents filters, sorts and counts", async () => {
      const fleet = await harness();
      await fleet.apply("c", {
        totals: { ...statusOf().totals, bytesBehind: 2e6, oldestUnackedAgeMs: 40_000 },
      });
      await fleet.put("b/collect_config", []);
      const expected = {
        "--group eu": "a",
        "--group eu --group web": "a,b",
        "--group all --sort behind": "c,a,b",
        "--problem": "a",
        "--problem DISAGREE": "a",
        "--behind": "b,c",
        "--behind config": "b",
        "--behind 2MB": "c",
        "--behind 2MiB": "",
        "--behind 30s": "c",
        "--state waiting,none --sort config": "b,c",
        "--state applied --group web": "a",
      };
      for (const [args, ids] of Object.entries(expected))
        assert.equal(await fleet.ids(...args.split(" ")), ids, args);
      assert.equal(await fleet.text("agents", "--group", "web", "--count"), "2\n");
      const counts: Record<string, unknown>[] = await fleet.json("agents", "--summary");
      assert.deepEqual(
        counts.map(({ group, agents, waiting, problems }) => [group, agents, waiting, problems].join()),
        ["eu,1,0,1", "web,2,1,1", "all,3,1,1"],
      );
      assert.deepEqual(await fleet.exec("agents", "--check", "--group", "wbe"), {
        code: 1,
        stdout: "FAILED: no agent is in group wbe, did you mean web?\n",
        stderr: "",
      });
      for (const wrong of ["--behind soon", "--state dead", "--sort x", "a --count", "--check --watch"])
        assert.equal((await fleet.exec("agents", ...wrong.split(" "))).code, 2, wrong);
    });

    test("agents --watch prints changes, including an agent that no longer matches", async () => {
      const fleet = await harness();
      const args = ["agents", "--watch", "--group", "web", "--prefix", fleet.prefix];
      await using watching = startLogctl(args, store.endpoint);
      const sees = (line: RegExp) => eventually(() => assert.match(watching.output(), line));
      await sees(/Z b online; config: revision \d+ applied; groups: web\n/);
      await fleet.remove("b/groups");
      await fleet.put("c/groups", "web");
      await sees(/Z b online; config: none \(no longer matches\)\n/);
      await sees(/Z c offline; /);
      await fleet.remove("c/groups");
      await sees(/Z c was removed\n/);
      assert.equal(watching.output().match(/Z a /g)?.length, 1);
      assert.equal(await watching.stop(), 0);
    });

    test("explain shows the key and revision of each entry, and which entry overrides which", async () => {
      const { json, text, revisions } = await harness();
      const { running, groups, next } = await json("explain", "a");
      assert.deepEqual(
        running.entries.map(({ path, key, revision }: Record<string, unknown>) => [path, key, revision]),
        [
          ["/var/log/own.log", "/a/collect_config", revisions.own],
          ["/var/log/one.log", "/groups/eu/collect_config", revisions.eu],
          ["/var/log/three.log", `/${WEB}`, revisions.web],
        ],
      );
      assert.deepEqual(groups, [
        { name: "eu", inFile: true, hasList: true },
        {
          name: "web",
          inFile: false,
          namedBy: { key: "/a/groups", revision: revisions.groups },
          hasList: true,
        },
        { name: "all", inFile: false, hasList: false },
      ]);
      assert.equal(next, undefined);
      const page = await text("explain", "a");
      assert.match(page, /two\.log in \/groups\/web\/.*: disabled by \/a\/collect_config, revision \d+\n/);
      assert.match(page, /one\.log in \/groups\/web\/.*: overridden by \/groups\/eu\/.*\n/);
      assert.match(page, /^conflicts:\n {2}groups eu and web have different entries/m);
    });

    test("explain shows the running config after a rejection until it is compacted, and the keys of an offline host", async () => {
      const fleet = await harness();
      await fleet.put(WEB, [...listOf("one", "two"), { path: "/etc/\x1b[2J", topic: "t" }]);
      const revision = await fleet.refuse("b", "not inside allow");
      const page = await fleet.text("explain", "b");
      assert.match(page, /^revision \d+ rejected: not inside allow\n.*^running:\n.*three\.log/ms);
      assert.match(
        page,
        /^rejected changes:\n {2}\+ \/etc\/\\u001b\[2J .*\n.*\n {2}- \/var\/log\/three\.log\n$/m,
      );
      await client.compact(revision, { signal });
      assert.match(
        await fleet.text("explain", "b"),
        /^running: cannot be shown: .*compacted.*\n {2}\/groups\/web\//m,
      );
      await fleet.remove("b/status");
      assert.match(
        await fleet.text("explain", "b"),
        /^note: the agent is offline.*^configured in the store:\n.*one\.log/ms,
      );
      assert.equal((await fleet.exec("explain", "nobody")).code, 1);
    });

    test("explain follows a rollout, and put warns when it overrides one", async () => {
      const fleet = await harness();
      const replaces = digestOf(JSON.stringify(listOf("one", "two", "three")));
      const value = JSON.stringify(listOf("one"));
      const staged = await fleet.put(`${WEB}.next`, { rollout: "r1", replaces, value });
      await fleet.put("groups/all/rollout", {
        id: "r1",
        percent: rolloutPercentile({ ip: "b" }, { id: "r1" }),
      });
      assert.match(
        await fleet.text("explain", "b"),
        /updates this host above .*reaches this host:\n {2}- \/var\/log\/two/s,
      );
      await fleet.put("groups/all/rollout", { id: "r1", percent: 100 });
      await fleet.apply("b");
      const { running, rollout, next, afterRollout } = await fleet.json("explain", "b");
      assert.deepEqual(running.lists, [{ group: "web", key: `/${WEB}.next`, revision: staged }]);
      assert.deepEqual([rollout.isReached, next, afterRollout], [true, undefined, undefined]);
      assert.match((await fleet.set(WEB, [])).stderr, /^Warning: rollout r1 is changing this key/m);
      const overtaken = await fleet.json("explain", "b");
      assert.deepEqual([overtaken.running.entries.length, overtaken.next.entries], [1, []]);
    });

    test("put validates a group's list against its online members", async () => {
      const fleet = await harness();
      const outside = [{ path: "/etc/passwd", topic: "t" }];
      assert.match(
        (await fleet.set(WEB, outside)).stderr,
        /^Error: .*: 2 hosts \(a, b\) would reject it: .*not covered by the allow option/,
      );
      assert.match((await fleet.set(WEB, [{ path: "/a" }])).stderr, /^Error: .*"topic"/);
      assert.match((await fleet.set("groups/a b/collect_config", [])).stderr, /^Error: .*invalid group name/);
      assert.deepEqual(await fleet.set("groups/db/collect_config", outside), {
        code: 0,
        stdout: "OK\n",
        stderr: "",
      });
      assert.match(
        (await fleet.set("b/groups", "db")).stderr,
        /^Error: .*1 host \(b\) would reject it: group db/,
      );
      await fleet.apply("b", { knownFields: ["path", "topic"] });
      const newer = [{ path: "/var/log/x", topic: "t", from: "end" }];
      assert.match(
        (await fleet.set(WEB, newer)).stderr,
        /^Error: .*1 host \(b\) .*does not support the field "from"/,
      );
      await fleet.putStatus("b", {});
      assert.match(
        (await fleet.set("b/collect_config", [{ path: "/a", off: true }])).stderr,
        /^Error: .*"off"/,
      );
      const put = await fleet.set(WEB, newer);
      assert.deepEqual(
        [put.code, /^Warning: 1 host \(b\): .*does not support groups$/m.test(put.stderr)],
        [0, true],
      );
    });

    test("put validates a host's group names, and ignores unrelated keys named groups", async () => {
      const fleet = await harness();
      assert.match((await fleet.set("b/groups", '["web"')).stderr, /^Error: .*Cannot use the group names/);
      assert.equal((await run("put", "/logagent/b/groups", "web/eu")).code, 1);
      assert.match(
        (await fleet.set("b/groups", "wbe")).stderr,
        /^Warning: .*group wbe has no collect config, did you mean web/,
      );
      assert.match(
        (await fleet.set("web/collect_config", [])).stderr,
        /^Warning: web is a group, .*groups\/web\//,
      );
      for (const key of ["/logagent/b/groups", "/logagent/groups/web/collect_config"])
        assert.deepEqual(await run("put", key, "[]"), { code: 0, stdout: "OK\n", stderr: "" });
      assert.deepEqual(await run("put", "/users/ann/groups", "{}"), { code: 0, stdout: "OK\n", stderr: "" });
    });

    test("agents --watch redraws the terminal, and reports when the store is unavailable", async () => {
      const fleet = await harness();
      const ending = new AbortController();
      let output = "";
      const watching = logctl(["agents", "--watch", "--prefix", fleet.prefix], {
        endpoint: store.endpoint,
        isTerminal: true,
        signal: AbortSignal.any([ending.signal, signal]),
        onOut: (soFar) => {
          output = soFar;
        },
      });
      const sees = (text: RegExp) =>
        eventually(() => assert.match(output.slice(output.lastIndexOf("\x1b[?7l")), text), {
          timeoutMs: 120_000,
        });
      await sees(/2 agents: 2 online; 2 applied; 1 with problems\n/);
      await store.kill();
      await sees(/The store is unavailable/);
      await store.restart();
      await eventually(() => fleet.remove("b/status"), { timeoutMs: 120_000 });
      await sees(/^(?!.*unavailable).*1 online, 1 offline.*\n.*AGENT.*\n.*b +offline/s);
      ending.abort(new Interrupted("SIGINT"));
      assert.equal((await watching).code, 0);
    });

    test("a user with access to one host only can view that host and put its list", async () => {
      const fleet = await harness();
      for (const line of [
        "role add one",
        `role grant-permission one readwrite ${fleet.prefix}/a/ --prefix`,
        "user add one:secret",
        "user grant-role one one",
        "user add root --no-password",
        "auth enable",
      ])
        assert.equal((await run(...line.split(" "))).code, 0, line);
      const page = await fleet.text("agents", "a", "--user=one:secret");
      assert.match(
        page,
        /^config: revision \d+ applied .*^Healthy tasks are not shown: this user has no permission to read/ms,
      );
      assert.doesNotMatch(page, /has no collect config/);
      assert.match(
        await fleet.text("explain", "a", "--user=one:secret"),
        /^running: cannot be shown: this user has no permission/m,
      );
      const put = await run("put", `${fleet.prefix}/a/collect_config`, "[]", "--user=one:secret");
      assert.deepEqual(put, { code: 0, stdout: "OK\n", stderr: "" });
      assert.equal((await fleet.json("agents", "a", "--user=one:secret"))[0].configState, "waiting");
    });
  });
}
