import assert from "node:assert/strict";
import { test } from "node:test";
import { Command } from "commander";
import { addAgentsOptions } from "../../../../../ctl/fleet/agents/options.ts";

test("agents --state accepts the names of the text output and of the JSON output", () => {
  for (const names of ["online,offline,rejected", "alive,absent,refused"]) {
    const command = addAgentsOptions(new Command().exitOverride()).parse(["--state", names], {
      from: "user",
    });
    assert.deepEqual(command.opts().state, ["alive", "absent", "refused"]);
  }
});
