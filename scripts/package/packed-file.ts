import { chmodSync, copyFileSync, mkdirSync, writeFileSync } from "node:fs";
import path from "node:path";

/** One file or folder of a package. Nothing in it comes from the machine that builds: not its umask, owner or time. */
export interface PackedFile {
  /** Where it is installed, such as /usr/bin/logagent. */
  readonly path: string;
  /** A folder has none. */
  readonly content?: string | Buffer | { readonly file: string };
  readonly mode: number;
  /** Both are root unless they are given. A maintainer script makes them before the files are unpacked. */
  readonly owner?: string;
  readonly group?: string;
  /** An update never overwrites a `config`. rpm can be told to leave out a `doc`, and never leaves out a `licence`. */
  readonly kind?: "config" | "doc" | "licence";
}

/** Writes the files below `folder`. They belong to the user who builds. */
export function writeFiles(files: readonly PackedFile[], folder: string): void {
  for (const { path: place, content, mode } of files) {
    const target = path.join(folder, place);
    mkdirSync(content === undefined ? target : path.dirname(target), { recursive: true });
    if (typeof content === "string" || Buffer.isBuffer(content)) writeFileSync(target, content);
    else if (content !== undefined) copyFileSync(content.file, target);
    chmodSync(target, mode);
  }
}
