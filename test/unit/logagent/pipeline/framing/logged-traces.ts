import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import path from "node:path";

/** The line that follows each record. */
const RECORD_END = "\x1e\n";
/** The line that precedes the bare records, which start with the trace instead of a log line. */
const LOGGED_END = "\x1d\n";
const RUN_TIMEOUT_MS = 120_000;

export interface LoggedTrace {
  readonly record: string;
  /** Whether the record starts with a line from a logger. */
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

/** The captured output of a program in `programs`. The file is named after the runtime and its version. */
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
