/** Runs a real shell in which one command is implemented by the test. */
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { createServer } from "node:http";
import type { AddressInfo } from "node:net";
import path from "node:path";
import { json } from "node:stream/consumers";
import { type RunResult, run, temporaryFolder } from "../../support/process.ts";
import { LONG_WAIT } from "./container.ts";

export interface Call {
  readonly args: readonly string[];
  readonly cwd: string;
  readonly stdin: string;
}

export interface FakeCommand {
  readonly name: string;
  /** Returns the command's stdout. If it throws, the command exits with 1. */
  handle(call: Call): Promise<string>;
}

/** The shell stops at the first failed command, including in a pipeline. */
export async function typeInto(text: string, fake: FakeCommand, cwd: string): Promise<RunResult> {
  await using server = createServer((request, response) => {
    json(request)
      .then((call) => fake.handle(call as Call))
      .then(
        (stdout) => response.end(stdout),
        (error) => response.writeHead(500).end(`${fake.name}: ${error}\n`),
      );
  });
  await once(server.listen(0, "127.0.0.1"), "listening");
  const folder = temporaryFolder("bin");
  const { port } = server.address() as AddressInfo;
  writeFileSync(path.join(folder, fake.name), clientOf(port), { mode: 0o755 });
  const env = { PATH: `${folder}:${process.env.PATH}` };
  return await run("bash", ["-euo", "pipefail", "-c", text], { cwd, env, timeoutMs: LONG_WAIT.timeoutMs });
}

function clientOf(port: number): string {
  return `#!${process.execPath}
require("node:stream/consumers").text(process.stdin).then((stdin) => {
  require("node:http").request("http://127.0.0.1:${port}", { method: "POST", agent: false }, (answer) => {
    process.exitCode = answer.statusCode === 200 ? 0 : 1;
    answer.pipe(process.exitCode === 0 ? process.stdout : process.stderr);
  }).end(JSON.stringify({ args: process.argv.slice(2), cwd: process.cwd(), stdin }));
});
`;
}
