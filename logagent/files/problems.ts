import type { BigIntStats } from "node:fs";
import { errorCode, errorMessage } from "../../base/errors.ts";
import { type Problem, problem } from "../../conf/diagnostics/problems.ts";
import type { MountRefusal } from "./mounts.ts";

const REFUSAL_CODES = {
  network: "network-mount",
  kernel: "kernel-file",
  "outside allow": "path-not-allowed",
} as const;

/** For a system call on a file that failed. `action` completes "Cannot …". */
export function fileErrorProblem(action: "open" | "stat" | "read", path: string, error: unknown): Problem {
  const errno = errorCode(error);
  const because = (reason: string) => ({ action, path, errno, reason });
  switch (errno) {
    case "EACCES":
    case "EPERM":
      return problem("file-permission-denied", because("permission denied"));
    case "EMFILE":
    case "ENFILE":
      return problem("out-of-descriptors", because("too many open files"));
    case "ELOOP":
      return problem("symlink-loop", because("its symlinks form a loop"));
    case "ENXIO":
      return problem("not-a-regular-file", {
        ...because("it is a socket or a device, expected a regular file"),
        isHarmless: true,
      });
    default:
      return problem("file-unreadable", because(errorMessage(error)));
  }
}

export function folderErrorProblem(path: string, error: unknown): Problem {
  const errno = errorCode(error);
  const params = { action: "read directory", path, errno, reason: errorMessage(error) };
  if (errno === "EACCES" || errno === "EPERM") return problem("folder-permission-denied", params);
  return problem(
    errno === "EMFILE" || errno === "ENFILE" ? "out-of-descriptors" : "folder-unreadable",
    params,
  );
}

/** `isNamed`: the entry has this very path, and no wildcard has matched it by chance. */
export function wrongTypeProblem(path: string, stats: BigIntStats, { isNamed = false } = {}): Problem {
  const hint = stats.isDirectory() ? ` (to ship the files in it, use ${path.replace(/\/$/, "")}/*)` : "";
  const reason = `it is ${typeName(stats)}, expected a regular file${hint}`;
  // A log that is linked to /dev/null has no lines.
  const mayHaveLines = isNamed && (stats.isDirectory() || stats.isFIFO());
  return problem("not-a-regular-file", { action: "read", path, reason, isHarmless: !mayHaveLines });
}

/** `real` is the path with its links resolved. */
export function refusalProblem(path: string, { kind, why }: MountRefusal, real = path): Problem {
  const target = real === path ? undefined : real;
  return problem(REFUSAL_CODES[kind], { action: "read", path, target, reason: why });
}

function typeName(stats: BigIntStats): string {
  if (stats.isDirectory()) return "a directory";
  if (stats.isFIFO()) return "a FIFO";
  if (stats.isSocket()) return "a socket";
  if (stats.isCharacterDevice() || stats.isBlockDevice()) return "a device";
  return "a special file";
}
