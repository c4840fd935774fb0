import assert from "node:assert/strict";
import {
  appendFileSync,
  copyFileSync,
  mkdirSync,
  renameSync,
  symlinkSync,
  unlinkSync,
  writeFileSync,
} from "node:fs";
import { suite, test } from "node:test";
import { messagesOf } from "../../../conf/problems.ts";
import type { SourceBed } from "../../support/source-bed.ts";
import {
  compress,
  copyTruncate,
  kernelTick,
  losses,
  numbered,
  openCase,
  SETTLED_MS,
  text,
  whileDown,
} from "./tail-case.ts";

/** Starts an agent on ten lines in `first`, lets something happen while it is down, and runs it again, twice. */
async function away(
  bed: SourceBed,
  { entry, first }: { entry: string; first: string },
  happens: () => Promise<void>,
): Promise<readonly string[]> {
  write(bed, first, 0);
  let running = bed.start({ path: bed.path(entry) });
  await bed.run(running, 1_000);
  for (const during of [happens, undefined]) {
    await kernelTick();
    running = await whileDown(bed, running, during);
    await bed.run(running, 3 * SETTLED_MS);
  }
  const problems = messagesOf(running.context.problems.list());
  await bed.stop(running);
  return problems;
}

function write(bed: SourceBed, name: string, turn: number): void {
  appendFileSync(bed.path(name), text(numbered("app", 10 * turn, 10)));
}

function assertWhole(bed: SourceBed, turns: number): void {
  assert.deepEqual(bed.sink.lines(), numbered("app", 0, 10 * turns));
  assert.deepEqual(losses(bed), []);
}

suite("while no agent runs", () => {
  for (const entry of ["app.log", "app.log*"]) {
    for (const pack of [undefined, "gz"] as const) {
      test(`${entry} is copied and truncated three times, ${pack ?? "plain"}: each line comes once, in order`, async () => {
        await using bed = await openCase();
        await away(bed, { entry, first: "app.log" }, async () => {
          for (const turn of [1, 2, 3]) {
            write(bed, "app.log", turn);
            copyTruncate(bed.path("app.log"), bed.path(`app.log-2026120${turn}`));
            await kernelTick();
            if (pack !== undefined) compress(bed.path(`app.log-2026120${turn}`), pack);
          }
          write(bed, "app.log", 4);
        });
        assertWhole(bed, 5);
      });
    }
  }

  for (const entry of ["app.log", "*.log"]) {
    for (const copyName of [
      (turn: number) => `app.${4 - turn}.log`,
      (turn: number) => `app__2026-12-0${turn}_00-00-00.log`,
    ]) {
      test(`${entry} is copied to names like ${copyName(1)}, and truncated`, async () => {
        await using bed = await openCase();
        await away(bed, { entry, first: "app.log" }, async () => {
          for (const turn of [1, 2, 3]) {
            write(bed, "app.log", turn);
            copyTruncate(bed.path("app.log"), bed.path(copyName(turn)));
            await kernelTick();
          }
        });
        assertWhole(bed, 4);
      });
    }
  }

  test("a log with only its header is filled, copied and begun again: the copy comes, and a backup does not", async () => {
    await using bed = await openCase();
    await away(bed, { entry: "app.log", first: "app.log" }, async () => {
      write(bed, "app.log", 1);
      copyTruncate(bed.path("app.log"), bed.path("app.log.1"));
      for (const turn of [0, 2]) write(bed, "app.log", turn);
      for (const name of ["app.log.20261201", "app.log.20261202"])
        copyFileSync(bed.path("app.log"), bed.path(name));
      compress(bed.path("app.log.20261202"), "gz");
    });
    assert.deepEqual(bed.sink.lines(), [...numbered("app", 0, 10), ...numbered("app", 0, 30)]);
  });

  test("the target of a link is rotated three times, as the kubelet does it", async () => {
    await using bed = await openCase();
    for (const folder of ["containers", "pods"]) mkdirSync(bed.path(folder));
    symlinkSync("../pods/0.log", bed.path("containers/app.log"));
    await away(bed, { entry: "containers/*.log", first: "pods/0.log" }, async () => {
      for (const turn of [1, 2, 3]) {
        await kernelTick();
        renameSync(bed.path("pods/0.log"), bed.path(`pods/0.log.2026120${turn}-100000`));
        write(bed, "pods/0.log", turn);
      }
    });
    assertWhole(bed, 4);
  });

  test("a link is switched to the next day: the log of another node is not shipped", async () => {
    await using bed = await openCase();
    symlinkSync("node1-2026-12-01.log", bed.path("app.log"));
    await away(bed, { entry: "app.log", first: "app.log" }, async () => {
      writeFileSync(bed.path("node2-2026-12-02.log"), "secret\n");
      unlinkSync(bed.path("app.log"));
      symlinkSync("node1-2026-12-02.log", bed.path("app.log"));
      write(bed, "app.log", 1);
    });
    assertWhole(bed, 2);
  });

  test("a link is switched three times: the targets in between come too", async () => {
    await using bed = await openCase();
    symlinkSync("app.0.log", bed.path("current.log"));
    await away(bed, { entry: "current.log", first: "app.0.log" }, async () => {
      for (const turn of [1, 2, 3]) {
        await kernelTick();
        unlinkSync(bed.path("current.log"));
        symlinkSync(`app.${turn}.log`, bed.path("current.log"));
        write(bed, "current.log", turn);
      }
    });
    assertWhole(bed, 4);
  });

  test("logs with a date in their name are written and compressed: the days come in order", async () => {
    await using bed = await openCase();
    await away(bed, { entry: "app-*.log", first: "app-2026-12-10.log" }, async () => {
      for (const turn of [1, 2, 3]) {
        await kernelTick();
        compress(bed.path(`app-2026-12-1${turn - 1}.log`), "gz");
        write(bed, `app-2026-12-1${turn}.log`, turn);
      }
    });
    assertWhole(bed, 4);
  });

  test("a writer counts its files up: 9 comes before 10", async () => {
    await using bed = await openCase();
    await away(bed, { entry: "*.log", first: "app.8.log" }, async () => {
      for (const turn of [1, 2, 3]) {
        await kernelTick();
        write(bed, `app.${8 + turn}.log`, turn);
      }
    });
    assertWhole(bed, 4);
  });

  test("a second instance starts, named like the rotated files: it is not shipped, and the note outlasts a restart", async () => {
    await using bed = await openCase();
    const problems = await away(bed, { entry: "app.log", first: "app.log" }, async () => {
      writeFileSync(bed.path("app-8081.log"), "secret\n");
      await kernelTick();
      renameSync(bed.path("app.log"), bed.path("app-1.log"));
      write(bed, "app.log", 1);
    });
    assertWhole(bed, 2);
    assert.match(
      problems.join("\n"),
      /^Not shipped: \S+app-8081.log may be a rotated .* add \{"path":"\S+app-8081.log"[^\n]*$/,
    );
  });
});
