// Deliberate bugs in the stop, the ledger and the watermark writer. Each needs a setting or a history that few seeds have.

import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { Shutdown } from "../../../logagent/control/shutdown.ts";
import { FateRecorder } from "../../../logagent/control/watermark/fate-recorder.ts";
import { WatermarkWriter } from "../../../logagent/control/watermark/watermark-writer.ts";
import { Watermarks } from "../../../logagent/control/watermark/watermarks.ts";
import { SinkRuntimes } from "../../../logagent/runtime/sink-runtimes.ts";
import { Ledger } from "../../../logagent/state/losses/ledger.ts";
import { invariantOf } from "../../support/simulation/violation.ts";
import type { Fault } from "./faults.ts";
import { skipSync } from "./records/faults.ts";
import type { Scenario } from "./scenario.ts";
import { append, assertHolds, poll, shipped, start, stop } from "./scenario-test.ts";
import { simulate } from "./simulation.ts";

const CATCHES_UP = "a stop catches up";
const IS_SHIPPED = "a file that can be found is shipped";
const IS_ACCOUNTED_FOR = "the watermark passes only lines that are accounted for";
const brokersDown = { op: "brokers down" } as const;
const backlog = [...shipped, brokersDown, append, poll, poll];

suite("the oracle finds", () => {
  finds(
    "a stop that does not catch up",
    IS_SHIPPED,
    { ending: "restart", ops: [...shipped, append] },
    (mock) => mock.method(Shutdown.prototype, "catchUpForStop", async () => undefined),
  );

  finds("a run with --once that does not catch up", CATCHES_UP, { ending: "once", ops: [append] }, (mock) =>
    mock.method(Shutdown.prototype, "catchUpOnce", async () => undefined),
  );

  finds(
    "a final stop that has the goal of a restart",
    CATCHES_UP,
    { ending: "final", ops: [...shipped, { op: "append", part: 0.5 }] },
    (mock) => {
      const { pursue } = SinkRuntimes.prototype;
      mock.method(SinkRuntimes.prototype, "pursue", function (this: SinkRuntimes) {
        pursue.call(this, { kind: "restart", untilMs: 0 });
      });
    },
  );

  finds(
    "a final stop that calls a backlog finished",
    IS_SHIPPED,
    { ending: "final", ops: backlog },
    (mock) => {
      const { drain } = Shutdown.prototype;
      mock.method(Shutdown.prototype, "drain", async function (this: Shutdown, force: AbortSignal) {
        return { ...(await drain.call(this, force)), isFinished: true };
      });
    },
  );

  finds(
    "a key that says finished after an ordinary stop",
    IS_ACCOUNTED_FOR,
    { barriers: "urgent", ops: [...backlog, stop] },
    (mock) => {
      const { close } = WatermarkWriter.prototype;
      mock.method(
        WatermarkWriter.prototype,
        "close",
        function (this: WatermarkWriter, options: Parameters<typeof close>[0]) {
          return close.call(this, { ...options, isFinished: true });
        },
      );
    },
  );

  finds(
    "a watermark that is saved too high",
    IS_ACCOUNTED_FOR,
    { barriers: "urgent", ops: [...backlog, { op: "crash" }, start] },
    (mock) => {
      const saved = Object.getOwnPropertyDescriptor(Watermarks.prototype, "saved")?.get;
      mock.getter(Watermarks.prototype, "saved", function (this: Watermarks) {
        const { entries, ...rest }: Watermarks["saved"] = saved?.call(this) ?? assert.fail();
        return { ...rest, entries: entries.map(([key, ms]) => [key, ms + 2_000]) };
      });
    },
  );

  finds(
    "a watermark writer that does not run",
    "the stored watermark advances on an idle host",
    { barriers: "periodic", ops: shipped },
    (mock) => mock.method(WatermarkWriter.prototype, "run", async () => undefined),
  );
});

suite("the verdict is found wrong with", () => {
  const HAS_ARRIVED = "the lines of a complete time have arrived";
  const HAS_CAUSE = "an alarm has a cause that still holds";
  const scenario = (...ops: Scenario["ops"]): Scenario => ({ barriers: "urgent", ops });
  const loss = [...backlog, stop, { op: "delete" }, start, poll, poll] as const;
  const rejection = [append, poll, { op: "reject" }, poll] as const;
  const withoutGaps: Fault = (mock) => mock.method(Ledger.prototype, "add", () => undefined);

  finds("a loss that makes no gap", HAS_ARRIVED, scenario(...loss), withoutGaps);
  finds("a rejection that makes no gap", HAS_ARRIVED, scenario(...rejection), withoutGaps);
  finds(
    "a deselected backlog that makes no gap",
    HAS_ARRIVED,
    scenario(append, poll, { op: "remove entry" }),
    withoutGaps,
  );
  finds("a gap that a restart forgets", HAS_ARRIVED, scenario(...rejection, stop), (mock) =>
    mock.method(Ledger.prototype, "restore", () => undefined),
  );
  finds("a gap that begins when its loss is noticed", HAS_ARRIVED, scenario(...loss), (mock) => {
    const { add } = Ledger.prototype;
    mock.method(Ledger.prototype, "add", function (this: Ledger, item: Parameters<typeof add>[0]) {
      add.call(this, { ...item, fromMs: item.toMs });
    });
  });

  const neverReturns: Fault = (mock) => mock.method(FateRecorder.prototype, "followReturns", () => undefined);
  finds("a gap that outlasts its repair", HAS_CAUSE, scenario(...rejection), (mock) =>
    mock.method(Ledger.prototype, "settle", () => undefined),
  );
  finds(
    "a gap that outlasts the return of its entry",
    HAS_CAUSE,
    scenario(append, poll, { op: "remove entry" }),
    neverReturns,
  );
  finds(
    "a gap that outlasts the return of its file",
    HAS_CAUSE,
    scenario(...backlog, stop, { op: "rename", to: "far/away/moved" }, start, poll, poll, {
      op: "move back",
    }),
    neverReturns,
  );
});

suite("watermarks.json", () => {
  const isDamaged = async (scenario: Scenario) =>
    (await simulate(scenario)).transcript.some((line) => line.includes("cannot read the saved watermarks"));

  test("survives a power cut, unless it is not synced", async ({ mock }) => {
    const countDamaged = async () => {
      let count = 0;
      for (let randomSeed = 1; randomSeed <= 4; randomSeed += 1)
        count += Number(
          await isDamaged({
            randomSeed,
            barriers: "urgent",
            ops: [...backlog, { op: "crash", powerFailure: true }],
          }),
        );
      return count;
    };
    assert.equal(await countDamaged(), 0);
    skipSync(mock, /\/watermarks\.json/);
    assert.notEqual(await countDamaged(), 0);
  });

  test("survives a stop with a full disk", async () => {
    assert.equal(
      await isDamaged({ barriers: "urgent", ops: [...backlog, { op: "fill data disk" }, stop] }),
      false,
    );
  });
});

function finds(name: string, invariant: string, scenario: Scenario, switchOn: Fault): void {
  test(name, async ({ mock }) => {
    await assertHolds(scenario);
    switchOn(mock);
    const { violation } = await simulate(scenario);
    assert.equal(violation && invariantOf(violation), invariant);
  });
}
