import assert from "node:assert/strict";
import { test } from "node:test";
import { CodedError } from "../../../base/errors.ts";
import { LOG_BACKLOG_BYTES_MAX, LogOutput } from "../../../base/log/log-output.ts";
import { run } from "../../support/process.ts";

test("LogOutput buffers lines while its output is blocked, counts those over the limit, and never splits one", () => {
  let room = 3;
  let written = "";
  const dropped: number[] = [];
  const output = new LogOutput({
    write: (bytes) => {
      if (room === 0) throw new CodedError("EAGAIN", "the pipe is full");
      const taken = bytes.subarray(0, room);
      room -= taken.byteLength;
      written += taken.toString();
      return taken.byteLength;
    },
    onDropped: (lines) => dropped.push(lines),
  });
  const long = `${"x".repeat(LOG_BACKLOG_BYTES_MAX)}\n`;
  for (const line of ["first\n", long, "too many\n"]) output.write(line);
  assert.equal(written, "fir");
  room = 2 * LOG_BACKLOG_BYTES_MAX;
  for (const line of ["still too many\n", "last\n"]) output.write(line);
  assert.ok(written === `first\n${long}last\n`);
  assert.deepEqual(dropped, [2]);
});

test("an exiting process waits for a slow reader of its log", async () => {
  const script = `import { createLogger } from ${JSON.stringify(import.meta.resolve("../../../base/log/logger.ts"))};
    const log = createLogger({ name: "test", level: "info" });
    for (let line = 0; line < 2000; line += 1) log.info("a line that helps to fill the pipe");`;
  const { stdout } = await run("sh", [
    "-c",
    '"$0" --input-type=module -e "$1" 2>&1 | (read -r first; sleep 1; wc -l)',
    process.execPath,
    script,
  ]);
  assert.equal(stdout.trim(), "1999");
});
