import assert from "node:assert/strict";
import path from "node:path";
import { suite, test } from "node:test";
import { readTourOptions } from "../../../scripts/demo/tour/tour-options.ts";
import { onTerminal } from "../../support/ctl/on-terminal.ts";
import { run } from "../../support/process.ts";
import { TOUR_LIMIT_MS, tourCommand } from "./tour-command.ts";

const STAYING = path.resolve(import.meta.dirname, "../../../scripts/demo/tour/keep-running.ts");
/** A one-line scenario that continues once there is input, but leaves it unread. */
const STAYER = `
  import { execFileSync } from "node:child_process";
  import { stay } from ${JSON.stringify(STAYING)};
  const stop = new AbortController();
  process.on("SIGINT", () => stop.abort());
  console.log("a scenario");
  execFileSync("python3", ["-c", "import select; select.select([0], [], [])"], { stdio: "inherit" });
  await stay((keys) => console.log("until", keys), stop.signal);
  console.log("ended by", stop.signal.aborted ? "a signal" : "a line");`;

suite("npm start", () => {
  test("exits on its own when run from a script, and says where the console would be", async () => {
    const { args, env } = tourCommand();
    const { code, stdout, stderr } = await run(process.execPath, args, { env, timeoutMs: TOUR_LIMIT_MS });
    assert.equal(code, 0, stderr);
    assert.match(stdout, /No lines were lost.*To explore the web console.*npm start -- --keep\n[^\n]*\n$/s);
    assert.deepEqual(stdout.match(/.*console.*http:\S*/g), [
      "  The console will be at http://127.0.0.1:2382",
    ]);
  });

  test("keeps running until Ctrl-C if only stdin is a terminal", async () => {
    const piped = `
      import { isStartedAtTerminal, stay } from ${JSON.stringify(STAYING)};
      const stop = new AbortController();
      if (isStartedAtTerminal()) await stay((keys) => (console.log("until", keys), setImmediate(() => stop.abort())), stop.signal);`;
    const shell = ["sh", "-c", '"$0" --input-type=module -e "$1" | cat', process.execPath, piped] as const;
    assert.match((await onTerminal(shell, [])).output, /^until Ctrl-C/);
  });

  for (const [keys, cause] of [
    ["\r", "a line"],
    ["\x03", "a signal"],
  ] as const)
    test(`keeps running at a terminal until ${cause}, even after an Enter during the scenario`, async () => {
      const turns = [
        { ready: "a scenario", keys: "\r" },
        { ready: "until Enter or Ctrl-C", keys },
      ];
      const { code, output } = await onTerminal(
        [process.execPath, "--input-type=module", "-e", STAYER],
        turns,
      );
      assert.match(output, new RegExp(`until Enter or Ctrl-C.*ended by ${cause}`, "s"));
      assert.equal(code, 0);
    });

  test("readTourOptions() rejects unknown and empty options", () => {
    assert.match(JSON.stringify(readTourOptions(["--stay"])), /"problem":"Unknown option '--stay'/);
    assert.deepEqual(readTourOptions(["--folder="]), { problem: "--folder is empty, expected a path" });
  });
});
