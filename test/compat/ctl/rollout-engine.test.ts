import assert from "node:assert/strict";
import { after, before, suite, test } from "node:test";
import { errorCode } from "../../../base/errors.ts";
import { readRolloutStatus, statusText } from "../../../ctl/fleet/rollout/cli/status.ts";
import {
  applyChanges,
  finishAbandonedRollout,
  pauseRollout,
  resumeRollout,
  undoRollout,
} from "../../../ctl/fleet/rollout/engine.ts";
import { HISTORY_CHANGES_MAX, putRecord, readHistory } from "../../../ctl/fleet/rollout/history/history.ts";
import { RolloutLock, readRolloutSnapshot } from "../../../ctl/fleet/rollout/storage/lock.ts";
import type { StoreClient } from "../../../store/client/client.ts";
import { ClientError } from "../../../store/client/client-error.ts";
import { openClient, STORES } from "../../support/harness.ts";
import { Fixture, HOUR_MS, list, paceOf, signal } from "../../unit/ctl/fleet/rollout/fixture.ts";
import { statusOf } from "../../unit/ctl/fleet/status-fixture.ts";

const ALL = "groups/all/collect_config";
const WEB = "groups/web/collect_config";

const hosts = (count: number) => Array.from({ length: count }, (_, index) => `h${index}`);
const ownLists = (count: number, topic: string) =>
  Object.fromEntries(hosts(count).map((ip) => [`${ip}/collect_config`, list(topic)]));

for (const [name, start] of Object.entries(STORES)) {
  suite(`the rollout engine, on ${name}`, () => {
    const stack = new AsyncDisposableStack();
    let client: StoreClient;
    before(async () => {
      client = stack.use(openClient(stack.use(await start()).endpoint));
    });
    after(() => stack.disposeAsync());

    /** One online host, and a rollout of `all` from "old" to "new" that bakes its first step for an hour. */
    async function baking(pace = paceOf([50, 100], HOUR_MS)) {
      const fixture = new Fixture(client);
      await fixture.put(ALL, list("old"));
      await fixture.reportApplied("one");
      const stop = new AbortController();
      const ending = applyChanges(
        fixture.context({ signal: stop.signal }),
        await fixture.request({ [ALL]: list("new") }, { pace }),
      );
      ending.catch(() => undefined);
      await fixture.waitForOutput(/updating 1 of 1 online host: one/);
      await fixture.reportApplied("one");
      await fixture.waitForOutput(/baking/);
      const interrupt = async () => {
        stop.abort(new Error("Ctrl-C"));
        await assert.rejects(ending, /Ctrl-C/);
      };
      return { fixture, ending, interrupt };
    }

    test("a small change and its history entry are one transaction", async () => {
      const fixture = new Fixture(client);
      await fixture.put(WEB, list("old"));
      const request = await fixture.request(
        { [WEB]: undefined, ...ownLists(120, "new") },
        { message: "why not" },
      );
      const { revision } = await applyChanges(fixture.context(), request);
      assert.equal(revision, request.fleet.revision + 1);
      assert.deepEqual(await fixture.values(), ownLists(120, "new"));
      const [change] = (await readHistory(fixture.context())).changes;
      assert.partialDeepStrictEqual(change, {
        revision,
        user: "ann",
        message: "why not",
        what: "group web; 120 hosts",
      });
    });

    test("10,000 keys change atomically", async () => {
      const fixture = new Fixture(client);
      const ending = await applyChanges(fixture.context(), await fixture.request(ownLists(10_000, "new")));
      assert.equal(ending.outcome, "applied");
      assert.deepEqual(await fixture.values(), ownLists(10_000, "new"));
      assert.equal((await readHistory(fixture.context())).changes[0]?.edits.length, 10_000);
    });

    test("lists that exceed one request change atomically, and a single oversized list changes nothing", async () => {
      const fixture = new Fixture(client);
      const large = ownLists(3, "x".repeat(600_000));
      assert.equal((await applyChanges(fixture.context(), await fixture.request(large))).outcome, "applied");
      const ending = await applyChanges(
        fixture.context(),
        await fixture.request({ [ALL]: list("a"), [WEB]: "x".repeat(1_700_000) }),
      );
      assert.match(ending.why ?? "", /the store rejected a write: .*too large/);
      assert.deepEqual(await fixture.values(), large);
      await fixture.assertOnlyHistoryIsLeft();
    });

    test("a key that changes between read and write aborts the whole change", async () => {
      const fixture = new Fixture(client);
      const [small, large] = [
        await fixture.request(ownLists(2, "new")),
        await fixture.request(ownLists(200, "new")),
      ];
      const revision = await fixture.put("h1/collect_config", list("hand"));
      const message = new RegExp(`h1/collect_config \\(revision ${revision}\\) in the meantime`);
      await assert.rejects(applyChanges(fixture.context(), small), { code: "ECHANGED", message });
      assert.match((await applyChanges(fixture.context(), large)).why ?? "", message);
      assert.deepEqual(await fixture.values(), { "h1/collect_config": list("hand") });
      await fixture.assertOnlyHistoryIsLeft();
    });

    test("after a crash at any write, hosts run all or none of the change, and the next driver completes it", async () => {
      const outcomes = new Set<string | undefined>();
      for (let dying = 1; ; dying += 1) {
        const fixture = new Fixture(client);
        const dead = fixture.intercepted(async (send, count) =>
          count > dying ? assert.fail("dead") : send(),
        );
        const request = await fixture.request(ownLists(130, "new"));
        if (await applyChanges(fixture.context({ client: dead }), request).catch(() => undefined)) break;
        const running = new Set(await fixture.ownLists(hosts(130)));
        assert.equal(running.size, 1);
        assert.match(
          statusText(await readRolloutStatus(fixture.context())),
          /No process is driving the rollout\. The next logctl apply/,
        );
        const ending = await [
          finishAbandonedRollout,
          resumeRollout,
          () => undoRollout(fixture.context(), ""),
        ][dying % 3]?.(fixture.context());
        assert.equal(ending?.outcome, running.has(undefined) ? "taken back" : "applied");
        assert.deepEqual(await fixture.values(), running.has(undefined) ? {} : ownLists(130, "new"));
        await fixture.assertOnlyHistoryIsLeft();
        outcomes.add(ending?.outcome);
      }
      assert.deepEqual([...outcomes], ["taken back", "applied"]);
    });

    test("a write whose response is lost is applied once and reported as applied", async () => {
      for (const count of [1, 130]) {
        const fixture = new Fixture(client);
        const lossy = fixture.intercepted(async (send) => {
          const result = await send();
          if (!result.succeeded) return result;
          throw new ClientError("DeadlineExceeded", "no answer", { detail: "no answer", retryable: false });
        });
        const ending = await applyChanges(
          fixture.context({ client: lossy }),
          await fixture.request(ownLists(count, "new")),
        );
        assert.equal(ending.outcome, "applied");
        assert.deepEqual(await fixture.values(), ownLists(count, "new"));
        assert.equal((await readHistory(fixture.context())).changes.length, 1);
        await fixture.assertOnlyHistoryIsLeft();
      }
    });

    test("a manual put while the staged values are promoted is preserved", async () => {
      const fixture = new Fixture(client);
      let hasPut = false;
      const raced = fixture.intercepted(async (send, _, { success = [] }) => {
        const settles = success.some(
          (one) => one.kind === "put" && String(one.key).endsWith("/h7/collect_config"),
        );
        if (settles && !hasPut) hasPut = (await fixture.put("h7/collect_config", list("hand"))) > 0;
        return send();
      });
      const ending = await applyChanges(
        fixture.context({ client: raced }),
        await fixture.request(ownLists(130, "new")),
      );
      assert.match(ending.why ?? "", /are kept: .*h7\/collect_config/);
      assert.deepEqual(await fixture.values(), {
        ...ownLists(130, "new"),
        "h7/collect_config": list("hand"),
      });
    });

    test("an undo while the staged values are promoted fails as too late and has no effect", async () => {
      const fixture = new Fixture(client);
      let undo: Promise<unknown> | undefined;
      const slow = fixture.intercepted(async (send) => {
        if ((await readRolloutSnapshot(fixture.context())).state?.phase !== "settling") return send();
        if (undo !== undefined) return undo.then(send);
        undo = undoRollout(fixture.context({ user: "bob" }), "").catch(errorCode);
        await fixture.waitForOutput(/ann holds the rollout lock/);
        return send();
      });
      const ending = await applyChanges(
        fixture.context({ client: slow }),
        await fixture.request(ownLists(130, "new")),
      );
      assert.equal(ending.outcome, "applied");
      assert.equal(await undo, "ETOOLATE");
    });

    test("a manual put or delete is overwritten only by a change that has seen it", async () => {
      const fixture = new Fixture(client);
      const apply = async (topic: string, more = {}) =>
        applyChanges(fixture.context(), await fixture.request({ [WEB]: list(topic) }, more));
      const first = await fixture.put(WEB, list("before any history"));
      await assert.rejects(apply("a", { seenRevision: first - 1 }), /manual change to/);
      const { revision } = await apply("a");
      await apply("b", { seenRevision: first });
      const put = await fixture.put(WEB, list("hand"));
      const message = new RegExp(
        `manual change to \\S+web/collect_config \\(revision ${put}\\).*--overwrite`,
      );
      await assert.rejects(apply("c"), { code: "ECHANGED", message });
      await assert.rejects(apply("c", { seenRevision: revision }), { message });
      await apply("c", { seenRevision: put });
      const stillThere = await fixture.put("other", "");
      const deleted = await fixture.delete(WEB);
      await assert.rejects(apply("d", { seenRevision: stillThere }), /manual change to \S+ \(deleted\)/);
      await apply("d", { seenRevision: deleted });
      await fixture.put(WEB, list("hand"));
      await apply("e", { overwrite: true });
    });

    test("the history drops its oldest changes, and survives a compaction", async () => {
      const fixture = new Fixture(client);
      const oldest = await applyChanges(fixture.context(), await fixture.request({ [WEB]: list("a") }));
      const records = hosts(HISTORY_CHANGES_MAX - 1).map((id) =>
        putRecord(fixture.prefix, { ...oldest, id }),
      );
      for (const success of [records.slice(0, 100), records.slice(100)])
        await client.txn({ success }, { signal });
      const { revision } = await applyChanges(fixture.context(), await fixture.request({ [WEB]: list("b") }));
      await client.compact(revision, { signal });
      const { changes, isTrimmed } = await readHistory(fixture.context());
      assert.deepEqual([changes.length, isTrimmed], [HISTORY_CHANGES_MAX, true]);
      assert.ok(changes.every(({ id }) => id !== oldest.id));
      assert.partialDeepStrictEqual(changes.at(-1)?.edits, [{ before: list("a"), after: list("b") }]);
      await fixture.assertOnlyHistoryIsLeft();
    });

    test("a step waits for an online host that supports staged keys, and older agents are updated at the end", async () => {
      const fixture = new Fixture(client);
      await fixture.put("h0/status", JSON.stringify(statusOf({ ip: "h0" })));
      const ending = applyChanges(
        fixture.context(),
        await fixture.request(ownLists(2, "new"), { pace: paceOf([0.0001, 100]) }),
      );
      await fixture.waitForOutput(/waiting for an online host/);
      await fixture.reportApplied("h1");
      await fixture.waitForOutput(
        /do not support steps.*h0\n.*updating 1 of 1 online host: h1\n.*waiting for the hosts to apply/,
      );
      await fixture.reportApplied("h1");
      assert.equal((await ending).outcome, "applied");
      assert.deepEqual(await fixture.values(), ownLists(2, "new"));
      await fixture.assertOnlyHistoryIsLeft();
    });

    test("a manual put during a rollout rolls it back and is preserved", async () => {
      const { fixture, ending } = await baking();
      const revision = await fixture.put(ALL, list("hand"));
      assert.match(
        (await ending).why ?? "",
        new RegExp(`all/collect_config \\(revision ${revision}\\) in the meantime`),
      );
      assert.deepEqual(await fixture.values(), { [ALL]: list("hand") });
      await fixture.assertOnlyHistoryIsLeft();
    });

    test("a put of the old value also rolls a rollout back", async () => {
      const { fixture, ending } = await baking();
      await fixture.put(ALL, list("old"));
      assert.equal((await ending).outcome, "taken back");
      assert.deepEqual(await fixture.values(), { [ALL]: list("old") });
    });

    test("an undo rolls the hosts back even if the store is full", async () => {
      const { fixture, interrupt } = await baking();
      await interrupt();
      const full = fixture.intercepted(async (send, _, { success = [] }) => {
        if (success.every(({ kind }) => kind !== "put")) return send();
        throw new ClientError("NoSpace", "database space exceeded", { detail: "", retryable: false });
      });
      await assert.rejects(undoRollout(fixture.context({ client: full }), ""), { code: "EFULL" });
      assert.equal((await fixture.values())["groups/all/rollout"], undefined);
      assert.equal((await undoRollout(fixture.context(), "")).outcome, "taken back");
      await fixture.assertOnlyHistoryIsLeft();
    });

    test("deleting the switch manually causes a rollback", async () => {
      const { fixture, ending } = await baking();
      await fixture.delete("groups/all/rollout");
      assert.match((await ending).why ?? "", /deleted or replaced .*all\/rollout/);
      await fixture.assertOnlyHistoryIsLeft();
    });

    test("a second operator may change other keys, pause, resume and undo", async () => {
      const { fixture, ending } = await baking();
      const bob = fixture.context({ user: "bob" });
      const busy = {
        code: "EBUSY",
        message: /by ann has been running since 20.*group all.*ann is driving it/,
      };
      await assert.rejects(applyChanges(bob, await fixture.request({ [ALL]: list("bob") })), busy);
      await assert.rejects(
        applyChanges(bob, await fixture.request({ [WEB]: list("bob") }, { pace: paceOf([100]) })),
        busy,
      );
      await applyChanges(bob, await fixture.request({ [WEB]: list("bob") }));
      await pauseRollout(bob);
      await fixture.waitForOutput(/paused by bob/);
      assert.equal(await resumeRollout(bob), undefined);
      assert.equal((await undoRollout(bob, "not today")).outcome, "taken back");
      assert.equal((await ending).why, "undone by bob: not today");
      assert.deepEqual(await fixture.values(), { [ALL]: list("old"), [WEB]: list("bob") });
      await fixture.assertOnlyHistoryIsLeft();
    });

    test("a driver that lost its lease cannot write, and reacquires the lock only if it is free", async () => {
      const { fixture, interrupt } = await baking();
      await interrupt();
      const lockOf = async (user: string) => {
        const seen = await readRolloutSnapshot(fixture.context());
        return new RolloutLock(fixture.context({ user }), { id: seen.state?.change.id ?? "", seen });
      };
      const loseLease = async () =>
        client.leaseRevoke((await readRolloutSnapshot(fixture.context())).lease ?? 0n, { signal });
      const write = { success: [{ kind: "delete" as const, key: `${fixture.prefix}/${ALL}` }] };
      await using ann = await lockOf("ann");
      assert.ok(await ann.refresh());
      await loseLease();
      assert.equal(await ann.write(write), false);
      assert.ok(await ann.refresh());
      await loseLease();
      await using bob = await lockOf("bob");
      assert.ok(await bob.refresh());
      assert.deepEqual([await ann.write(write), await ann.refresh()], [false, undefined]);
      assert.equal((await fixture.values())[ALL], list("old"));
    });

    /** Interrupts the driver while it waits for the host. */
    async function abandoned() {
      const fixture = new Fixture(client);
      await fixture.reportApplied("one");
      const stop = new AbortController();
      const request = await fixture.request({ [ALL]: list("new") }, { pace: paceOf([100]) });
      const ending = applyChanges(fixture.context({ signal: stop.signal }), request);
      await fixture.waitForOutput(/waiting for the hosts to apply/);
      stop.abort(new Error("Ctrl-C"));
      await assert.rejects(ending, /Ctrl-C/);
      return fixture;
    }

    test("the next driver detects failures that occurred while the rollout was abandoned", async () => {
      const fixture = await abandoned();
      await fixture.reportApplied("one", { totals: { ...statusOf().totals, bytesLost: 5_000 } });
      assert.match(
        (await resumeRollout(fixture.context()))?.why ?? "",
        /at 100%, 1 of 1 updated host lost data: one: 5\.0 kB/,
      );
      assert.deepEqual(await fixture.values(), {});
      await fixture.assertOnlyHistoryIsLeft();
    });

    test("after a compaction, the gates work without the earlier statuses", async () => {
      const fixture = await abandoned();
      await fixture.reportApplied("one", { flags: ["topic-waiting:new"] });
      await client.compact(await fixture.put("other", ""), { signal });
      assert.match((await resumeRollout(fixture.context()))?.why ?? "", /topic new is blocked/);
      await fixture.waitForOutput(/compacted/);
    });
  });
}
