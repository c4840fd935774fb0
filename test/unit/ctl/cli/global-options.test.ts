import assert from "node:assert/strict";
import { test } from "node:test";
import { Command } from "commander";
import { addGlobalOptions, clientOptions, type GlobalOptions } from "../../../../ctl/cli/global-options.ts";
import { logctl } from "../run-logctl.ts";

async function keepAliveMs(...args: string[]): Promise<number | undefined> {
  const program = new Command();
  addGlobalOptions(program);
  program.parseOptions(args);
  const { limits } = await clientOptions(program.opts<GlobalOptions>(), {
    flagPrefix: "--",
    askPassword: async () => "",
    endpoints: ["127.0.0.1:2379"],
  });
  return limits?.keepAliveTimeMs;
}

test("clientOptions() raises --keepalive-time to 10s, and the help says so", async () => {
  assert.equal(await keepAliveMs(), 10_000);
  assert.equal(await keepAliveMs("--keepalive-time=9s"), 10_000);
  assert.equal(await keepAliveMs("--keepalive-time=30s"), 30_000);
  const help = (await logctl(["options"])).stdout.toString().replace(/\s+/g, " ");
  assert.match(help, /values below 10s, including the default, are raised to 10s \(default: "2s"\)/);
});
