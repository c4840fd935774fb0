import assert from "node:assert/strict";
import path from "node:path";
import { suite, test } from "node:test";
import { stripVTControlCharacters } from "node:util";
import { run } from "../../support/process.ts";

const LOG = path.resolve(import.meta.dirname, "../../../base/log/logger.ts");
/** Logs once and dies immediately, as in a crash. */
const PROGRAM = `
  import { createLogger } from ${JSON.stringify(LOG)};
  createLogger({ name: "logstore", level: "info" }).fatal({ code: "EIO" }, "the last line");
  process.kill(process.pid, "SIGKILL");
`;
const NODE = [process.execPath, "--input-type=module", "--eval", PROGRAM];
const PLAIN = { CI: undefined, NO_COLOR: undefined, FORCE_COLOR: undefined, TERM: "xterm-256color" };

/** Runs the program on a pseudo-terminal created by script(1). */
async function atTerminal(env: Readonly<Record<string, string | undefined>>): Promise<string> {
  const quoted = NODE.map((word) => `'${word}'`).join(" ");
  const { stdout } = await run("script", ["--quiet", "--command", quoted, "/dev/null"], {
    env: { ...PLAIN, ...env },
  });
  return stdout;
}

suite("createLogger()", () => {
  test("writes JSON lines to a pipe, even with colours forced", async () => {
    const [command = "", ...args] = NODE;
    const { stderr } = await run(command, args, { env: { ...PLAIN, FORCE_COLOR: "1" } });
    const { level, daemon, code, msg } = JSON.parse(stderr);
    const expected = { level: 60, daemon: "logstore", code: "EIO", msg: "the last line" };
    assert.deepEqual({ level, daemon, code, msg }, expected);
  });

  test("writes a readable, coloured line at a terminal before the process can die", async () => {
    const line = await atTerminal({});
    assert.ok(line.includes("\u001b[31m"), line);
    assert.match(stripVTControlCharacters(line), /^[\d:.]+ FATAL logstore the last line code=EIO\r?\n/);
  });

  for (const env of [{ NO_COLOR: "1" }, { TERM: "dumb" }, { FORCE_COLOR: "0" }]) {
    test(`writes no colours at a terminal with ${JSON.stringify(env)}`, async () => {
      assert.match(await atTerminal(env), /^[\d:.]+ FATAL logstore the last line code=EIO\r?\n/);
    });
  }
});
