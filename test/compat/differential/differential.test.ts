import assert from "node:assert/strict";
import { test } from "node:test";
import { TEST_SEED } from "../../support/seed.ts";
import { FOLDER, failureText, initialProgress, runRounds, shrinkToFile } from "./campaign.ts";
import { operationsIn, tallyText } from "./tally.ts";

const OPERATIONS = 20_000;
const SHRINK_TRIES_MAX = 25;

/** Substrings of the errors that the run must trigger. */
const ERRORS = [
  "key is not provided",
  "key not found",
  "value is provided",
  "lease is provided",
  "too many operations",
  "duplicate key",
  "invalid sort option",
  "request is too large",
  "larger than max",
  "error unmarshalling",
  "has been compacted",
  "future revision",
  "space exceeded",
  "corrupt cluster",
  "lease not found",
  "lease already exists",
  "too large lease TTL",
  "permission denied",
  "invalid auth token",
  "user name is empty",
  "duplicate watch ID",
  "watcher range is empty",
];
const SEEN = [
  "put event with the value before",
  "delete event with the value before",
  "fragment",
  "watch from the past",
  "watch of a compacted revision",
  "call that needs no root, with logins on",
  "start after a stop",
  "start after a kill",
];

test(`logstore and etcd return the same responses, events and hashes for ${OPERATIONS} operations`, async (t) => {
  const progress = initialProgress({ seed: TEST_SEED, operations: OPERATIONS });
  const [failed] = await runRounds(progress, { parallel: 1 });
  if (failed !== undefined) {
    // Print first, because shrinking may exceed the test timeout.
    console.error(failureText(failed));
    const { text } = await shrinkToFile(failed, { triesMax: SHRINK_TRIES_MAX, folder: FOLDER });
    assert.fail(`${failureText(failed)}\n${text}`);
  }
  const { tally } = progress;
  t.diagnostic(tallyText(tally));
  assert.equal(operationsIn(tally), OPERATIONS);
  const errors = Object.keys(tally.errors).join("\n");
  const methods = Object.keys(tally.operations).filter((name) => /^[A-Z]/.test(name));
  const missing = [
    ...ERRORS.filter((text) => !errors.includes(text)),
    ...SEEN.filter((name) => tally.seen[name] === undefined),
    ...methods.filter((name) => tally.answered[name] === undefined),
  ];
  assert.deepEqual(missing, [], "the operations have met each of these");
});
