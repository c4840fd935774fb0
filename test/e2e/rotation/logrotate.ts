import { mkdirSync, writeFileSync } from "node:fs";
import path from "node:path";
import { ensureLogrotate } from "../../support/deps/programs.js";
import { run, temporaryFolder } from "../../support/process.ts";
import type { Mode } from "./modes.ts";

/** How long the postrotate script waits for the writer to reopen its files, in units of 10 ms. */
const REOPEN_TRIES = 1_000;

export interface LogrotateOptions {
  readonly mode: Mode;
  /** The folder whose `*.log` files are rotated. */
  readonly logs: string;
  readonly writerPid: number;
  /** A marker file that the writer creates after reopening its files. */
  readonly reopened: string;
}

/** Configures the real logrotate, and returns a function that rotates once. */
export async function prepareLogrotate(options: LogrotateOptions): Promise<() => Promise<void>> {
  mkdirSync(path.join(options.logs, "old"));
  return await logrotateWith(configOf(options));
}

/** The same, for the text of a config. */
export async function logrotateWith(text: string): Promise<() => Promise<void>> {
  const { program, libraries } = await ensureLogrotate();
  const folder = temporaryFolder("logrotate");
  const config = path.join(folder, "logrotate.conf");
  // logrotate rejects a config file that others can write.
  writeFileSync(config, text, { mode: 0o600 });
  const env = { ...process.env, LD_LIBRARY_PATH: libraries.join(":") };
  return async () => {
    const args = ["--force", "--state", path.join(folder, "state"), config];
    const { code, stderr } = await run(program, args, { env });
    if (code !== 0 || stderr !== "") throw new Error(`logrotate ended with ${code}: ${stderr}`);
  };
}

function configOf({ mode, logs, writerPid, reopened }: LogrotateOptions): string {
  // As logrotate's manual recommends, do not touch the old file until the writer has closed it.
  const script = [
    "sharedscripts",
    "postrotate",
    `kill -HUP ${writerPid}`,
    "tries=0",
    `while [ ! -e ${reopened} ] && [ $tries -lt ${REOPEN_TRIES} ]; do sleep 0.01; tries=$((tries + 1)); done`,
    `rm ${reopened}`,
    "endscript",
  ];
  const lines = [...mode.directives, ...(mode.reopens ? script : [])];
  return `${logs}/*.log {\n${lines.join("\n")}\n}\n`;
}
