import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";

/** Defines tests that depend on each other. After a failure, the remaining ones fail immediately. */
export function steps(): (name: string, body: (context: TestContext) => Promise<void>) => void {
  let unfinished: string | undefined;
  return (name, body) =>
    void test(name, async (context) => {
      if (unfinished !== undefined) assert.fail(`An earlier step has failed: ${unfinished}`);
      unfinished = name;
      await body(context);
      unfinished = undefined;
    });
}
