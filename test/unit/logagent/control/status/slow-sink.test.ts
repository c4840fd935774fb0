import assert from "node:assert/strict";
import { suite, test } from "node:test";
import { SlowSink } from "../../../../../logagent/control/status/slow-sink.ts";
import { waitingTopic } from "../../../../support/fakes/waiting-topic.ts";
import { agentView, taskStatus } from "./task-status.ts";

/** Returns a function from the waiting time of each topic to the topic that is reported. */
function sampler(lingerMs = 0, view = agentView()) {
  const slow = new SlowSink(lingerMs);
  return (waits: Readonly<Record<string, number>>) => {
    const tasks = Object.entries(waits).map(([topic, oldestUnackedAgeMs]) =>
      taskStatus({ topic, oldestUnackedAgeMs }),
    );
    const [found] = slow.sample(tasks, view);
    return found && "topic" in found.params ? found.params.topic : undefined;
  };
}

suite("SlowSink.sample()", () => {
  test("reports a topic after ten seconds, and until it keeps up again", () => {
    const sample = sampler();
    const reported = [9_000, 11_000, 9_000, 3_000, 1_000, 9_000].map((a) => sample({ a }));
    assert.deepEqual(reported, [undefined, "a", "a", "a", undefined, undefined]);
  });

  test("names another topic only when the first has recovered", () => {
    const sample = sampler();
    assert.equal(sample({ a: 0, b: 11_000 }), "b");
    assert.equal(sample({ a: 30_000, b: 11_000 }), "b");
    assert.equal(sample({ a: 30_000, b: 0 }), "a");
  });

  test("allows for the time that a transaction lingers", () => {
    assert.deepEqual(
      [65_000, 71_000].map((a) => sampler(60_000)({ a })),
      [undefined, "a"],
    );
  });

  test("leaves a topic with an error to that error", () => {
    const view = agentView({ topic: () => waitingTopic("the broker is down") });
    assert.equal(sampler(0, view)({ a: 60_000 }), undefined);
  });
});
