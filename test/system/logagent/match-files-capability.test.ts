import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import path from "node:path";
import { test } from "node:test";
import { readMatchResponse } from "../../../conf/fleet/query.ts";
import { run, temporaryFolder } from "../../support/process.ts";

const PROGRAM = `
const { systemClock: clock } = await import("./base/async/clock.ts");
const { matchFiles } = await import("./logagent/control/queries/match-files.ts");
const query = Buffer.from(JSON.stringify({ match: [{ path: process.argv[1] }] }));
const rules = { allow: ["/**"], variables: new Map() };
console.log(await matchFiles(query, { rules, clock, signal: new AbortController().signal }));
`;

test("matchFiles() counts a file that the agent can read only through a capability", async () => {
  const file = path.join(temporaryFolder("logs"), "closed.log");
  writeFileSync(file, "12345", { mode: 0 });
  const filesWith = async (...flags: readonly string[]) => {
    const node = [process.execPath, "--input-type=module", "--eval", PROGRAM, file];
    const cwd = path.resolve(import.meta.dirname, "../../..");
    const { code, stdout, stderr } = await run(
      "unshare",
      ["--map-user=1", "--map-group=1", ...flags, ...node],
      { cwd },
    );
    assert.equal(code, 0, stderr);
    return readMatchResponse(Buffer.from(stdout))?.matches?.[0]?.files;
  };
  assert.equal(await filesWith("--keep-caps"), 1);
  assert.equal(await filesWith(), 0);
});
