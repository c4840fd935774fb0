import { readFileSync, readlinkSync } from "node:fs";
import { CodedError } from "../../base/errors.ts";

/** Access mode in the octal `flags` of /proc/self/fdinfo, proc(5): 2 is O_RDWR. */
const ACCESS_MODE = 0o3;
const READ_WRITE = 0o2;

/**
 * Throws CodedError "ENOSTDOUT" if the process was started with stdout closed. Node then opens /dev/null read-write in
 * its place (as do supervisors that discard output), and every line would count as delivered. A shell's `> /dev/null`
 * is write-only and is accepted as intentional. Without /proc nothing is detected.
 */
export function refuseClosedStandardOutput(): void {
  if (!isClosed()) return;
  throw new CodedError(
    "ENOSTDOUT",
    "Cannot use sink stdout: standard output is closed or leads to /dev/null, expected somebody who reads it " +
      "(> /dev/null of a shell to throw the lines away)",
  );
}

function isClosed(): boolean {
  let flags: string | undefined;
  try {
    if (readlinkSync("/proc/self/fd/1") !== "/dev/null") return false;
    flags = /^flags:\s*([0-7]+)$/m.exec(readFileSync("/proc/self/fdinfo/1", "utf8"))?.[1];
  } catch {
    return false; // no /proc
  }
  return flags !== undefined && (Number.parseInt(flags, 8) & ACCESS_MODE) === READ_WRITE;
}
