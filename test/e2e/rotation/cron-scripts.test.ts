// Rotation scripts as people write them: with their own names for copies, and with clean-ups of files from before the entry.
import assert from "node:assert/strict";
import { test } from "node:test";
import { Origins } from "../../../logagent/inputs/file/rotation/origins.ts";
import { start } from "./stalled-agent.ts";

/** Lets the kernel's clock advance between the commands. */
const script = (...commands: readonly string[]) =>
  [...commands, ":"].map((one) => `sleep 0.03; ${one}`).join("; ");
/** More than a header, so that a copy can be told by its bytes. */
const LINES = 600;
const write = (name: string, to = "app.log") => `seq -f '${name} %g' ${LINES} >> ${to}`;
const linesOf = (...names: readonly string[]) =>
  names.flatMap((name) => Array.from({ length: LINES }, (_, at) => `${name} ${at + 1}`));
const copyTo = (copy: string) => script(`mkdir -p $(dirname ${copy})`, `cp app.log ${copy}`, ": > app.log");
const renameTo = (name: string) => script(`mv app.log ${name}`, ": > app.log");
const SEARCH = { polls: 24 };
const NIGHTS = [1, 2, 3];
const date = (night: number) => 20200110 + night;
const weekday = (night: number) => (night % 2 === 1 ? "Mon" : "Tuesday");
const ALL_NIGHTS = linesOf(...NIGHTS.flatMap((night) => [`seen-${night}`, `unseen-${night}`]));

type Agent = Awaited<ReturnType<typeof start>>;

async function runNights(agent: Agent, when: "run" | "runWhileStopped", rotate: (night: number) => string) {
  for (const night of NIGHTS) {
    await agent.run(script(write(`seen-${night}`)), SEARCH);
    await agent[when](script(write(`unseen-${night}`), rotate(night)), SEARCH);
  }
}

for (const when of ["run", "runWhileStopped"] as const)
  test(`a truncated log resumes in the copy of each weekday, after a ${when === "run" ? "stall" : "stop"}`, async (t) => {
    const agent = await start(t);
    await runNights(agent, when, (night) => copyTo(`app.log.${weekday(night)}`));
    assert.deepEqual([agent.lines(), agent.losses()], [ALL_NIGHTS, []]);
  });

for (const backup of ["app.log.bak", "backup/app.log", `${date(1)}/app.log`]) {
  const before = script(write("seen"), `mkdir -p $(dirname ${backup})`);

  test(`a backup in ${backup} doesn't hide the lines after it`, async (t) => {
    const agent = await start(t, { before });
    await agent.run(script(`cp app.log ${backup}`), SEARCH);
    await agent.run(script(write("lost"), ": > app.log"), SEARCH);
    assert.deepEqual(agent.losses(), ["app.log unknown: truncated below what was read"]);
  });

  test(`a backup in ${backup} doesn't take the place of a compressed copy`, async (t) => {
    const agent = await start(t, { before });
    await agent.run(script(`cp app.log ${backup}`, write("later")), SEARCH);
    await agent.run(script(copyTo("app.log.1"), "gzip app.log.1"), SEARCH);
    assert.deepEqual([agent.lines(), agent.losses()], [linesOf("seen", "later"), []]);
  });
}

test("the archive of an excluded `app-Mon.log` is not shipped with a new `app.log`", async (t) => {
  const entries = [{ path: "*.log", excludePaths: ["/**/app-*"] }];
  const agent = await start(t, { entries, before: write("seen") });
  await agent.runWhileStopped(
    script(renameTo("app.log.1"), write("secret", "app-Mon.log"), "gzip app-Mon.log"),
  );
  assert.deepEqual(agent.lines(), linesOf("seen"));
});

for (const rotate of [copyTo("app.log.Tue"), script(renameTo("app.log.Tue"), "gzip app.log.Tue")])
  test(`a log that the agent has only seen empty is shipped from ${rotate.includes("gzip") ? "the archive" : "the copy"} of a weekday`, async (t) => {
    const agent = await start(t, { before: ": > app.log" });
    await agent.runWhileStopped(script(write("unseen"), rotate));
    assert.deepEqual([agent.lines(), agent.losses()], [linesOf("unseen"), []]);
  });

test("such a log's copy in a dated directory is a possible loss", async (t) => {
  const agent = await start(t, { before: ": > app.log" });
  await agent.runWhileStopped(script(write("unseen"), copyTo(`${date(1)}/app.log`)));
  assert.deepEqual(agent.losses(), ["app.log unknown: another file may have been at the path"]);
});

const rotated = (night: number) => `app.log.${date(night)}`;
const OLD_NIGHTS = [-3, -2, -1, 0];
const writeOld = (night: number) =>
  `${write("old", rotated(night))}; touch -d '${1 - night} days ago' ${rotated(night)}`;
const tar = (file: string) => `tar czf ${file}.tar.gz ${file} --remove-files`;
/** An archive in a format that the agent doesn't read, with its original's mtime. */
const xz = (file: string) =>
  `printf '\\3757zXZ\\0 and more bytes' > ${file}.xz; touch -r ${file} ${file}.xz; rm ${file}`;

for (const [name, compress] of Object.entries({
  "gzip -c": (file: string) => `gzip -c ${file} > ${file}.gz; rm ${file}`,
  tar,
}))
  for (const rotate of [renameTo, copyTo])
    test(`\`${name}\` of a file from before the entry is neither shipped nor reported, beside ${rotate.name}`, async (t) => {
      const agent = await start(t, { before: script(...OLD_NIGHTS.map(writeOld), ": > app.log") });
      await runNights(agent, "run", (night) => script(rotate(rotated(night)), compress(rotated(night - 4))));
      assert.deepEqual([agent.lines(), agent.losses()], [ALL_NIGHTS, []]);
    });

test("the archives of a long stop are shipped, although a file has a date in the future", async (t) => {
  const agent = await start(t, { before: script(write("old", "app.log.20991231"), ": > app.log") });
  const rotate = (night: number) =>
    script(write(`${night}`), `gzip -c app.log > ${rotated(night)}.gz`, ": > app.log");
  await agent.runWhileStopped(script(...NIGHTS.map(rotate)));
  assert.deepEqual(agent.lines(), linesOf("1", "2", "3"));
});

test("yesterday's xz archive is not taken for today's copy", async (t) => {
  const agent = await start(t, { before: script(writeOld(0), ": > app.log") });
  await runNights(agent, "run", (night) => script(copyTo(rotated(night)), xz(rotated(night - 1))));
  assert.deepEqual([agent.lines(), agent.losses()], [ALL_NIGHTS, []]);
});

test("an earlier tarball is not taken for that of a renamed log", async (t) => {
  const earlier = OLD_NIGHTS.flatMap((night) => [writeOld(night), tar(rotated(night))]);
  const agent = await start(t, { before: script(...earlier, ": > app.log") });
  await runNights(agent, "run", (night) => script(renameTo(rotated(night)), tar(rotated(night))));
  assert.deepEqual([agent.lines(), agent.losses()], [ALL_NIGHTS, []]);
});

test("a log that gets an earlier date during a stop is shipped from its archive", async (t) => {
  const agent = await start(t, { before: write("seen") });
  await agent.run(renameTo(rotated(5)), SEARCH);
  const backfill = script(write("unseen"), renameTo(rotated(2)), `gzip -c ${rotated(2)} > ${rotated(2)}.gz`);
  await agent.runWhileStopped(script(backfill, `rm ${rotated(2)}`));
  assert.deepEqual([agent.lines(), agent.losses()], [linesOf("seen", "unseen"), []]);
});

for (const path of ["*.log", "app.log"])
  test(`pm2-logrotate finishes its archive and truncates the log during a search, with ${path}`, async (t) => {
    const agent = await start(t, { entries: [{ path }], before: ": > app.log" });
    const archive = "app__2027-01-10_10-38-43.log.gz";
    const { of } = Origins.prototype;
    const { mock } = t.mock.method(Origins.prototype, "of");
    mock.mockImplementationOnce(function (this: Origins, question) {
      agent.exec(script(`tail -c +11 ../whole.gz >> ${archive}`, ": > app.log", write("b")));
      return of.call(this, question);
    });
    const begin = ["gzip < app.log > ../whole.gz", `head -c 10 ../whole.gz > ${archive}`];
    await agent.run(script(write("a"), ...begin), SEARCH);
    assert.deepEqual([agent.lines(), agent.losses()], [linesOf("a", "b"), []]);
  });

for (const [kept, losses] of [
  [2, []],
  [1, ["app.log.rotate.2 unknown: gone before it was opened"]],
] as const)
  test(`concurrent-log-handler compresses under a temporary name three times in a stall, and keeps ${kept}`, async (t) => {
    const agent = await start(t, { entries: [{ path: "app.log*" }], before: write("0") });
    const rotate = (run: number) =>
      script(
        `mv app.log app.log.rotate.${run}; gzip < app.log.rotate.${run} > app.log.rotate.${run}.gz; rm app.log.rotate.${run}`,
        kept > 1 && run > 1 ? "mv app.log.1.gz app.log.2.gz" : ":",
        `mv app.log.rotate.${run}.gz app.log.1.gz`,
        write(`${run}`),
      );
    await agent.run(script(rotate(1), rotate(2), rotate(3)), SEARCH);
    assert.deepEqual(agent.lines(), kept > 1 ? linesOf("0", "1", "2", "3") : linesOf("0", "2", "3"));
    assert.deepEqual(
      agent.losses().filter((one) => one.includes("rotate")),
      losses,
    );
  });
