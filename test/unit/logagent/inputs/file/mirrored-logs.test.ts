import assert from "node:assert/strict";
import { renameSync, writeFileSync } from "node:fs";
import { suite, test } from "node:test";
import {
  compress,
  kernelTick,
  numbered,
  openCase,
  SETTLED_MS,
  text,
  whileDown,
} from "./reported-bugs/tail-case.ts";

interface Replacement {
  readonly lines?: number;
  readonly isOffline?: boolean;
  readonly rotate?: (path: string) => void;
}

/** Replaces a shipped log with a file that has the same lines and one more. */
async function warningsAfter({ lines = 500, isOffline = false, rotate }: Replacement): Promise<number> {
  await using fixture = await openCase();
  const path = fixture.path("app.log");
  writeFileSync(path, text(numbered("app", 0, lines)));
  let running = fixture.start({ path });
  await fixture.run(running, SETTLED_MS);
  const replace = async () => {
    await kernelTick();
    rotate?.(path);
    writeFileSync(fixture.path(".app.log.Qx"), text(numbered("app", 0, lines + 1)));
    renameSync(fixture.path(".app.log.Qx"), path);
  };
  if (isOffline) running = await whileDown(fixture, running, replace);
  else await replace();
  await fixture.run(running, SETTLED_MS);
  await fixture.stop(running);
  return fixture.logged.filter((line) => "repeatedBytes" in line).length;
}

suite("the warning about a mirrored log", () => {
  test("is logged if a longer copy replaces the log", async () => {
    for (const isOffline of [false, true]) assert.equal(await warningsAfter({ isOffline }), 1);
  });

  test("is not logged for a common header", async () => {
    assert.equal(await warningsAfter({ lines: 5 }), 0);
  });

  test("is not logged for a rotation, even if the program repeats its lines", async () => {
    const rename = (path: string) => renameSync(path, `${path}.1`);
    const gzip = (path: string) => {
      rename(path);
      compress(`${path}.1`, "gz");
    };
    for (const isOffline of [false, true])
      for (const rotate of [rename, gzip]) assert.equal(await warningsAfter({ isOffline, rotate }), 0);
  });
});
