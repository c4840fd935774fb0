import assert from "node:assert/strict";
import { appendFileSync, renameSync, statSync, truncateSync, unlinkSync, writeFileSync } from "node:fs";
import { suite, test } from "node:test";
import { seededBytes } from "../../../../../support/seed.ts";
import {
  compress,
  copyTruncate,
  kernelTick,
  losses,
  numbered,
  openCase,
  rotate,
  SETTLED_MS,
  text,
  whileDown,
} from "./tail-case.ts";

const randomBytes = seededBytes();

suite("a file that is compressed after it was rotated", () => {
  for (const kind of ["gz", "zst"] as const) {
    test(`is read to its end if it is open with unread lines, and its .${kind} is not read`, async () => {
      await using fixture = await openCase();
      const noise = randomBytes(6000).toString("hex").match(/.{60}/g) ?? [];
      writeFileSync(fixture.path("app.log"), text(noise));
      const running = fixture.start({ path: fixture.path("app.log*") });
      await fixture.step(running);
      appendFileSync(fixture.path("app.log"), "rest\n");
      rotate(fixture, "app.log", 1);
      compress(fixture.path("app.log.1"), kind);
      appendFileSync(fixture.path("app.log"), "next\n");
      await fixture.run(running, 90_000);
      assert.deepEqual(fixture.sink.lines(), [...noise, "rest", "next"]);
      assert.deepEqual(losses(fixture), []);
      await fixture.stop(running);
    });

    test(`has its unread lines shipped once from the .${kind}, if the agent was down`, async () => {
      await using fixture = await openCase();
      writeFileSync(fixture.path("app.log"), text(numbered("app", 0, 100)));
      let running = fixture.start({ path: fixture.path("app.log") });
      await fixture.step(running);
      running = await whileDown(fixture, running, async () => {
        appendFileSync(fixture.path("app.log"), text(numbered("app", 100, 50)));
        rotate(fixture, "app.log", 1);
        await kernelTick();
        compress(fixture.path("app.log.1"), kind);
        appendFileSync(fixture.path("app.log"), text(numbered("app", 150, 50)));
      });
      await fixture.run(running, 2 * SETTLED_MS);
      running = await whileDown(fixture, running);
      await fixture.run(running, 2 * SETTLED_MS);
      assert.deepEqual(fixture.sink.lines(), numbered("app", 0, 200));
      assert.deepEqual(losses(fixture), []);
      await fixture.stop(running);
    });
  }

  for (const [what, happens] of [
    ["damaged", (path: string) => truncateSync(path, 60)],
    ["renamed to what is no compressed file's name", (path: string) => renameSync(path, `${path}.bak`)],
    ["deleted", unlinkSync],
  ] as const) {
    test(`and then ${what}, while the agent is down, gets a loss record for its rest`, async () => {
      await using fixture = await openCase();
      writeFileSync(fixture.path("app.log"), text(numbered("app", 0, 100)));
      let running = fixture.start({ path: fixture.path("app.log") });
      await fixture.step(running);
      const { size } = statSync(fixture.path("app.log"));
      running = await whileDown(fixture, running, () => {
        appendFileSync(fixture.path("app.log"), text(numbered("app", 100, 50)));
        rotate(fixture, "app.log", 1);
        compress(fixture.path("app.log.1"), "gz");
        happens(fixture.path("app.log.1.gz"));
        // A compressed file that was written a moment ago may not be complete yet.
        fixture.clock.wallMs = () => Date.now() + 60_000;
      });
      await fixture.run(running, 2 * SETTLED_MS);
      assert.deepEqual(fixture.sink.lines(), numbered("app", 0, 100));
      const reason = what === "damaged" ? "compressed, and damaged" : "gone while nobody held it";
      assert.deepEqual(losses(fixture), [[size, "unknown", reason]]);
      await fixture.stop(running);
    });
  }

  test("is not confused with a file that starts alike, if only a few of its bytes are known", async () => {
    await using fixture = await openCase();
    writeFileSync(fixture.path("app.log"), "log\n");
    let running = fixture.start({ path: fixture.path("app.log") });
    await fixture.step(running);
    running = await whileDown(fixture, running, () => {
      unlinkSync(fixture.path("app.log"));
      writeFileSync(fixture.path("other.log"), "log\nof another\n");
      compress(fixture.path("other.log"), "gz");
    });
    await fixture.run(running, 2 * SETTLED_MS);
    assert.deepEqual(fixture.sink.lines(), ["log"]);
    assert.deepEqual(losses(fixture), [[4, "unknown", "gone while nobody held it"]]);
    await fixture.stop(running);
  });

  for (const name of ["app.log.1.gz", "saved.gz"]) {
    test(`has its rest read even if it is renamed from ${name} at any point of the search [slow]`, async () => {
      for (let atLook = 1; atLook <= 8; atLook += 1) {
        await using fixture = await openCase();
        writeFileSync(fixture.path("app.log"), text(numbered("app", 0, 100)));
        let running = fixture.start({ path: fixture.path("app.log") });
        await fixture.step(running);
        running = await whileDown(fixture, running, () => {
          appendFileSync(fixture.path("app.log"), text(numbered("app", 100, 50)));
          rotate(fixture, "app.log", 1);
          compress(fixture.path("app.log.1"), "gz");
          renameSync(fixture.path("app.log.1.gz"), fixture.path(name));
        });
        const { folders } = fixture.scans;
        const list = folders.list.bind(folders);
        let looks = 0;
        folders.list = async (folder) => {
          const found = await list(folder);
          looks += 1;
          if (looks === atLook) renameSync(fixture.path(name), fixture.path(`next-${name}`));
          return found;
        };
        await fixture.run(running, 4 * SETTLED_MS);
        assert.deepEqual(fixture.sink.lines(), numbered("app", 0, 150), `at look ${atLook}`);
        assert.deepEqual(losses(fixture), [], `at look ${atLook}`);
        await fixture.stop(running);
      }
    });
  }

  test("one rotation later, while the agent is down: both rotated files are read in order", async () => {
    await using fixture = await openCase();
    writeFileSync(fixture.path("app.log"), text(numbered("app", 0, 10)));
    let running = fixture.start({ path: fixture.path("app.log") });
    await fixture.step(running);
    running = await whileDown(fixture, running, async () => {
      appendFileSync(fixture.path("app.log"), text(numbered("app", 10, 10)));
      rotate(fixture, "app.log", 2);
      await kernelTick();
      appendFileSync(fixture.path("app.log"), text(numbered("app", 20, 10)));
      await kernelTick();
      rotate(fixture, "app.log", 2);
      compress(fixture.path("app.log.2"), "gz");
      appendFileSync(fixture.path("app.log"), text(numbered("app", 30, 10)));
    });
    await fixture.run(running, 4 * SETTLED_MS);
    assert.deepEqual(fixture.sink.lines(), numbered("app", 0, 40));
    await fixture.stop(running);
  });

  test("resumes under the same id if its copy is compressed after both were found", async () => {
    await using fixture = await openCase();
    writeFileSync(fixture.path("app.log"), text(numbered("app", 0, 100)));
    let running = fixture.start({ path: fixture.path("app.log*") });
    await fixture.step(running);
    copyTruncate(fixture.path("app.log"), fixture.path("app.log.1"));
    await fixture.step(running);
    running = await whileDown(fixture, running, () => {
      unlinkSync(fixture.path("app.log"));
      appendFileSync(fixture.path("app.log.1"), "rest\n");
      compress(fixture.path("app.log.1"), "gz");
    });
    await fixture.run(running, 2 * SETTLED_MS);
    const rest = fixture.sink.arrived.filter(({ value }) => value.toString() === "rest");
    assert.equal(rest.length, 1);
    await fixture.stop(running);
  });

  test("is not shipped again if it was fully read, whichever entry matches the archive", async () => {
    await using fixture = await openCase();
    writeFileSync(fixture.path("app.log"), text(numbered("app", 0, 500)));
    let running = fixture.start({ path: fixture.path("app.log*") });
    await fixture.step(running);
    rotate(fixture, "app.log", 1);
    await fixture.run(running, 90_000);
    compress(fixture.path("app.log.1"), "gz");
    renameSync(fixture.path("app.log.1.gz"), fixture.path("app.log.2.gz"));
    await fixture.run(running, 90_000);
    running = await whileDown(fixture, running);
    await fixture.run(running, SETTLED_MS);
    assert.deepEqual(fixture.sink.lines(), numbered("app", 0, 500));
    await fixture.stop(running);
  });
});
