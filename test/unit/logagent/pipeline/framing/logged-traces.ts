import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import path from "node:path";

/** Stands on a line behind each record. */
const RECORD_END = "\x1e\n";
/** Stands on a line before the records that no logger wrote: they begin with the trace. */
const LOGGED_END = "\x1d\n";
const RUN_TIMEOUT_MS = 120_000;

export interface LoggedTrace {
  readonly record: string;
  /** It begins with a line that a logger wrote. */
  readonly isLogged: boolean;
}

/** Runs a program that logs, and returns its records. */
export function tracesOf(command: string, ...programArguments: readonly string[]): LoggedTrace[] {
  const run = spawnSync(command, programArguments, {
    cwd: path.join(import.meta.dirname, "programs"),
    encoding: "utf8",
    timeout: RUN_TIMEOUT_MS,
    maxBuffer: 64 * 1024 * 1024,
  });
  assert.equal(run.status, 0, `${command} ${programArguments.join(" ")}: ${run.error ?? run.stderr}`);
  return recordsIn(run.stdout);
}

/** What the program of the language in `programs` printed once; the file is named after the runtime and its version. */
export function capturedTraces(runtime: string): LoggedTrace[] {
  return recordsIn(readFileSync(path.join(import.meta.dirname, "captured", `${runtime}.txt`), "utf8"));
}

function recordsIn(output: string): LoggedTrace[] {
  const [logged = "", bare = ""] = output.split(LOGGED_END);
  const split = (text: string, isLogged: boolean): LoggedTrace[] =>
    text
      .split(RECORD_END)
      .slice(0, -1)
      .map((record) => ({ record: record.replace(/\n$/, ""), isLogged }));
  return [...split(logged, true), ...split(bare, false)];
}
