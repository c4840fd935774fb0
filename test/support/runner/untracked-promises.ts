// Imported into the process of each test file, before node:test.
//
// node:test follows every promise with an async hook, to know which test an uncaught error belongs to. That takes up
// to a third of a simulation's CPU time. Without it, such an error fails the file instead of the test, and
// `node --test FILE` names the test. A suite must also define its tests and hooks before its first `await`, so
// scripts/lint/async-suites.grit rejects an async suite.
import asyncHooks from "node:async_hooks";
import process from "node:process";
import { inspect } from "node:util";
import { isMainThread } from "node:worker_threads";

if (isMainThread) {
  const { createHook } = asyncHooks;
  asyncHooks.createHook = (callbacks) => createHook({ ...callbacks, trackPromises: false });
  await import("node:test");
  asyncHooks.createHook = createHook;

  // node:test prints only the message of an error that belongs to no test.
  for (const event of ["uncaughtException", "unhandledRejection"])
    process.on(event, (error: unknown) => {
      process.stderr.write(`${event}: ${inspect(error)}\n`);
      process.exitCode = 1;
    });
}
