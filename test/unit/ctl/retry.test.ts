import assert from "node:assert/strict";
import { test } from "node:test";
import { persist } from "../../../ctl/retry.ts";
import { ClientError } from "../../../store/client/client-error.ts";

const failure = (retryable: boolean) => new ClientError("Unreachable", "away", { detail: "away", retryable });

test("persist() calls again only where that can do no harm, and tells of it", async () => {
  const [harmless, unknown] = [failure(true), failure(false)];
  const failures = [harmless, unknown];
  const told: ClientError[] = [];
  const calling = persist(() => Promise.reject(failures.shift()), {
    signal: new AbortController().signal,
    onTrouble: (error) => told.push(error),
  });
  await assert.rejects(calling, (error) => error === unknown);
  assert.deepEqual(told, [harmless]);
});
