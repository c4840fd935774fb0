import assert from "node:assert/strict";
import { describe, it } from "node:test";
import { transactionsSection } from "../../../../../conf/agent/transactions.ts";
import { transactionOptionsOf } from "../../../../../logagent/outputs/transactions/names.ts";

describe("transactionOptionsOf()", () => {
  const topicOf = (identity: string) =>
    transactionOptionsOf(transactionsSection.parse({}), identity).positionsTopic;

  it("derives the id and the topic from the identity, unless they are set", () => {
    assert.partialDeepStrictEqual(transactionOptionsOf(transactionsSection.parse({}), "10.0.0.7"), {
      id: "logagent-10.0.0.7",
      positionsTopic: "logagent-positions-10.0.0.7",
    });
    const given = { id: "mine", positionsTopic: "ours", timeoutMs: 5_000 };
    assert.deepEqual(transactionOptionsOf(transactionsSection.parse(given), "10.0.0.7"), given);
  });

  it("gives each identity a valid topic that collides with no other", () => {
    const lookalike = topicOf("a:b").replace("logagent-positions-", "");
    const long = "x".repeat(252);
    const topics = ["a.b", "a_b", "a:b", "a-b", "fe80::1", lookalike, `${long}1`, `${long}2`].map(topicOf);
    for (const topic of topics) assert.match(topic, /^[A-Za-z0-9.-]{1,249}$/);
    assert.equal(new Set(topics).size, topics.length);
  });
});
