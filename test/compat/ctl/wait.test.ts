import assert from "node:assert/strict";
import { after, before, suite, test } from "node:test";
import { LiveKeys } from "../../../ctl/fleet/live-keys.ts";
import { WaitView, waitForHosts } from "../../../ctl/fleet/rollout/cli/wait.ts";
import type { StoreClient } from "../../../store/client/client.ts";
import { ManualClock } from "../../support/fakes/manual-clock.ts";
import { type HarnessStore, openClient, STORES } from "../../support/harness.ts";
import { eventually } from "../../support/process.ts";
import { fakeFleet, listOf } from "../../unit/ctl/fleet/fake-fleet.ts";
import { statusOf } from "../../unit/ctl/fleet/status-fixture.ts";

const signal = AbortSignal.timeout(240_000);
const NOBODY = { applied: [], refused: [], away: [], late: [] };
const TIMEOUT_MS = 1e9;

for (const [name, start] of Object.entries(STORES)) {
  suite(`waitForHosts() against ${name}`, () => {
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

    const harness = async () => {
      const fleet = fakeFleet(client, signal);
      const live = await LiveKeys.open({ client, prefix: fleet.prefix, signal });
      const clock = new ManualClock();
      const lines: string[] = [];
      const wait = async (ips: readonly string[], revision: number, until = signal) => {
        await seen(revision);
        const io = {
          out: (text: unknown) => void lines.push(String(text)),
          isTerminal: false,
          signal: until,
        };
        return waitForHosts({ live, ips, timeoutMs: TIMEOUT_MS, io, clock });
      };
      const seen = (revision: number) => eventually(() => assert.ok(live.current.revision >= revision));
      return { ...fleet, clock, lines, wait, seen, [Symbol.asyncDispose]: () => live[Symbol.asyncDispose]() };
    };

    test("handles hosts that come online or go offline during the wait", async () => {
      await using fleet = await harness();
      for (const ip of ["a", "b", "dies"]) await fleet.apply(ip);
      const revision = await fleet.put("groups/all/collect_config", listOf("one"));
      const waiting = fleet.wait(["a", "b", "dies", "back", "gone"], revision);
      await fleet.apply("back");
      await fleet.apply("a");
      await fleet.refuse("b", "not inside\x1b allow");
      await fleet.remove("dies/status");
      assert.deepEqual(await waiting, {
        applied: ["a", "back"],
        refused: [{ ip: "b", reason: "not inside\x1b allow" }],
        away: ["dies", "gone"],
        late: [],
      });
      assert.equal(
        fleet.lines.at(-1),
        "2 of 5 hosts applied, 1 rejected, 2 offline (0s)\n  rejected: b: not inside allow\n  offline: dies, gone\n",
      );
    });

    test("treats a host whose last key was deleted as late until it reports the deletion", async () => {
      await using fleet = await harness();
      const applied = await fleet.put("groups/all/collect_config", listOf("one"));
      for (const ip of ["a", "slow"]) await fleet.apply(ip);
      await fleet.putStatus("old", { config: { applied } });
      await fleet.putStatus("old-idle", { config: { applied }, totals: { ...statusOf().totals, tasks: 0 } });
      await fleet.remove("groups/all/collect_config");
      const waiting = fleet.wait(["a", "slow", "old", "old-idle"], await fleet.apply("a"));
      await eventually(() => assert.ok(fleet.lines.length > 0));
      fleet.clock.advance(TIMEOUT_MS);
      assert.deepEqual(await waiting, { ...NOBODY, applied: ["a", "old-idle"], late: ["slow", "old"] });
    });

    test("reports an agent that is too old for its group", async () => {
      await using fleet = await harness();
      await fleet.put("groups/web/collect_config", listOf("one"));
      await fleet.put("old/groups", "web");
      const revision = await fleet.putStatus("old", {
        config: { applied: await fleet.put("old/collect_config", []) },
      });
      const reason = "the agent ignores group web: version 1.2.3 does not support groups";
      assert.deepEqual(await fleet.wait(["old"], revision), {
        ...NOBODY,
        refused: [{ ip: "old", reason, followsNoGroups: true }],
      });
    });

    test("rejects with the signal's reason", async () => {
      await using fleet = await harness();
      const ending = new AbortController();
      const waiting = fleet.wait(["a"], 0, ending.signal);
      ending.abort(new Error("enough"));
      await assert.rejects(waiting, /enough/);
    });
  });
}

test("WaitView redraws its table on a terminal, and truncates long host lists", () => {
  const chunks: string[] = [];
  const view = new WaitView({ out: (text) => void chunks.push(String(text)), isTerminal: true });
  const ips = Array.from({ length: 10_000 }, (_, index) => `h${index}`);
  view.progress({ ...NOBODY, late: ips }, 0);
  assert.match(chunks.join(""), /│ +0 │ +10000 │ +0 │ +0 │.*waiting: h0, .* h9 and 9990 more\n/s);
  view.end({ ...NOBODY, refused: ips.map((ip) => ({ ip, reason: `of ${ip}` })) }, 0);
  assert.ok(chunks[1]?.startsWith("\x1b[6F"));
  assert.match(chunks[2] ?? "", /h4: of h4\n {2}rejected for other reasons: h5, .* and 9985 more\n$/);
});
