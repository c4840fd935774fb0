import assert from "node:assert/strict";
import { test } from "node:test";
import { retryWhileUnavailable } from "../../../ctl/retry.ts";
import { ClientError } from "../../../store/client/client-error.ts";

const failure = (retryable: boolean) => new ClientError("Unreachable", "away", { detail: "away", retryable });

test("retries only errors that are safe to retry, and reports each retry", async () => {
  const [harmless, unknown] = [failure(true), failure(false)];
  const failures = [harmless, unknown];
  const reported: ClientError[] = [];
  const calling = retryWhileUnavailable(() => Promise.reject(failures.shift()), {
    signal: new AbortController().signal,
    onRetry: (error) => reported.push(error),
  });
  await assert.rejects(calling, (error) => error === unknown);
  assert.deepEqual(reported, [harmless]);
});
