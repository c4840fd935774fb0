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
import { messagesOf } from "../../../../../../conf/diagnostics/problems.ts";
import type { SourceFixture } from "../../../../../support/source-fixture.ts";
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

/** Starts an agent on ten lines in `first`, runs an action while it is down, and restarts it twice. */
async function away(
  fixture: SourceFixture,
  { entry, first }: { entry: string; first: string },
  happens: () => Promise<void>,
): Promise<readonly string[]> {
  write(fixture, first, 0);
  let running = fixture.start({ path: fixture.path(entry) });
  await fixture.run(running, 1_000);
  for (const during of [happens, undefined]) {
    await kernelTick();
    running = await whileDown(fixture, running, during);
    await fixture.run(running, 3 * SETTLED_MS);
  }
  const problems = messagesOf(running.context.problems.list());
  await fixture.stop(running);
  return problems;
}

function write(fixture: SourceFixture, name: string, turn: number): void {
  appendFileSync(fixture.path(name), text(numbered("app", 10 * turn, 10)));
}

function assertWhole(fixture: SourceFixture, turns: number): void {
  assert.deepEqual(fixture.sink.lines(), numbered("app", 0, 10 * turns));
  assert.deepEqual(losses(fixture), []);
}

suite("while no agent runs", () => {
  for (const entry of ["app.log", "app.log*"]) {
    for (const pack of [undefined, "gz"] as const) {
      test(`${entry} is copied and truncated three times, ${pack ?? "plain"}: each line arrives once, in order`, async () => {
        await using fixture = await openCase();
        await away(fixture, { entry, first: "app.log" }, async () => {
          for (const turn of [1, 2, 3]) {
            write(fixture, "app.log", turn);
            copyTruncate(fixture.path("app.log"), fixture.path(`app.log-2026120${turn}`));
            await kernelTick();
            if (pack !== undefined) compress(fixture.path(`app.log-2026120${turn}`), pack);
          }
          write(fixture, "app.log", 4);
        });
        assertWhole(fixture, 5);
      });
    }
  }

  for (const entry of ["app.log", "*.log"]) {
    for (const copyName of [
      (turn: number) => `app.${4 - turn}.log`,
      (turn: number) => `app__2026-12-0${turn}_00-00-00.log`,
    ]) {
      test(`${entry} is copied to names like ${copyName(1)}, and truncated`, async () => {
        await using fixture = await openCase();
        await away(fixture, { entry, first: "app.log" }, async () => {
          for (const turn of [1, 2, 3]) {
            write(fixture, "app.log", turn);
            copyTruncate(fixture.path("app.log"), fixture.path(copyName(turn)));
            await kernelTick();
          }
        });
        assertWhole(fixture, 4);
      });
    }
  }

  test("a log with only its header is filled, copied and restarted: the copy is shipped, and a backup is not", async () => {
    await using fixture = await openCase();
    await away(fixture, { entry: "app.log", first: "app.log" }, async () => {
      write(fixture, "app.log", 1);
      copyTruncate(fixture.path("app.log"), fixture.path("app.log.1"));
      for (const turn of [0, 2]) write(fixture, "app.log", turn);
      // A copy with the mtime of the log's last write may precede a truncation, and is shipped two seconds later.
      await kernelTick();
      for (const name of ["app.log.20261201", "app.log.20261202"])
        copyFileSync(fixture.path("app.log"), fixture.path(name));
      compress(fixture.path("app.log.20261202"), "gz");
    });
    assert.deepEqual(fixture.sink.lines(), [...numbered("app", 0, 10), ...numbered("app", 0, 30)]);
  });

  test("the target of a link is rotated three times, as the kubelet does", async () => {
    await using fixture = await openCase();
    for (const folder of ["containers", "pods"]) mkdirSync(fixture.path(folder));
    symlinkSync("../pods/0.log", fixture.path("containers/app.log"));
    await away(fixture, { entry: "containers/*.log", first: "pods/0.log" }, async () => {
      for (const turn of [1, 2, 3]) {
        await kernelTick();
        renameSync(fixture.path("pods/0.log"), fixture.path(`pods/0.log.2026120${turn}-100000`));
        write(fixture, "pods/0.log", turn);
      }
    });
    assertWhole(fixture, 4);
  });

  test("a link is switched to the next day: the log of another node is not shipped", async () => {
    await using fixture = await openCase();
    symlinkSync("node1-2026-12-01.log", fixture.path("app.log"));
    await away(fixture, { entry: "app.log", first: "app.log" }, async () => {
      writeFileSync(fixture.path("node2-2026-12-02.log"), "secret\n");
      unlinkSync(fixture.path("app.log"));
      symlinkSync("node1-2026-12-02.log", fixture.path("app.log"));
      write(fixture, "app.log", 1);
    });
    assertWhole(fixture, 2);
  });

  test("a link is switched three times: the intermediate targets are shipped too", async () => {
    await using fixture = await openCase();
    symlinkSync("app.0.log", fixture.path("current.log"));
    await away(fixture, { entry: "current.log", first: "app.0.log" }, async () => {
      for (const turn of [1, 2, 3]) {
        await kernelTick();
        unlinkSync(fixture.path("current.log"));
        symlinkSync(`app.${turn}.log`, fixture.path("current.log"));
        write(fixture, "current.log", turn);
      }
    });
    assertWhole(fixture, 4);
  });

  test("logs with a date in their name are written and compressed: the days arrive in order", async () => {
    await using fixture = await openCase();
    await away(fixture, { entry: "app-*.log", first: "app-2026-12-10.log" }, async () => {
      for (const turn of [1, 2, 3]) {
        await kernelTick();
        compress(fixture.path(`app-2026-12-1${turn - 1}.log`), "gz");
        write(fixture, `app-2026-12-1${turn}.log`, turn);
      }
    });
    assertWhole(fixture, 4);
  });

  test("a writer numbers its files upwards: 9 arrives before 10", async () => {
    await using fixture = await openCase();
    await away(fixture, { entry: "*.log", first: "app.8.log" }, async () => {
      for (const turn of [1, 2, 3]) {
        await kernelTick();
        write(fixture, `app.${8 + turn}.log`, turn);
      }
    });
    assertWhole(fixture, 4);
  });

  test("a second instance starts, named like the rotated files: it is not shipped, and the problem survives a restart", async () => {
    await using fixture = await openCase();
    const problems = await away(fixture, { entry: "app.log", first: "app.log" }, async () => {
      writeFileSync(fixture.path("app-8081.log"), "secret\n");
      await kernelTick();
      renameSync(fixture.path("app.log"), fixture.path("app-1.log"));
      write(fixture, "app.log", 1);
    });
    assertWhole(fixture, 2);
    assert.match(
      problems.join("\n"),
      /^Not shipped: \S+app-8081.log may be a rotated .* add the entry \{"path":"\S+app-8081.log"[^\n]*$/,
    );
  });
});
