// Programs and scripts put other files beside a log and its rotated files. Their extensions tell them apart.

import { basename } from "node:path";
import { isTarball, uncompressedPath } from "../../../../base/patterns/rotated-names.ts";

/** An extension that names a type of file. A word for a log's generation does not. */
const FILE_TYPE = /\.(?!(?:old|bak|backup|orig|prev|previous|saved?)$)([a-z]+|(?:md5|sha\d+)(?:sum)?)$/;
/** Checksums, signatures, settings and keys. */
const NEVER_LOG = /^(?:(?:md5|sha\d+)(?:sum)?|sig|env|sh|conf|cfg|ini|properties|key|pem)$/;
/** What a program writes beside its log. Rotation rarely gives a log such an extension in place of its own. */
const OTHER_OUTPUT = /^(?:err|out|[ct]sv|(?:nd)?jsonl?|xml|html|ya?ml|sql|dump|pdf|xlsx)$/;

/** A file's type, unless one of these paths or globs has it: `md5` for `app.log.1.md5`, and `csv` for `app.csv.gz`. */
export function otherTypeOf(path: string, names: readonly string[]): string | undefined {
  const type = isTarball(path) ? "tar" : FILE_TYPE.exec(uncompressedPath(path))?.[1];
  const extensionsOf = (name: string) =>
    basename(name)
      .split(/[^A-Za-z\d]/)
      .slice(1);
  return type === undefined || names.flatMap(extensionsOf).includes(type) ? undefined : type;
}

export function isNeverLog(type: string): boolean {
  return NEVER_LOG.test(type);
}

/** A tarball may hold the log, unless that `isMoved` under its own name. */
export function isOtherOutput(type: string, { isMoved }: { readonly isMoved: boolean }): boolean {
  return isNeverLog(type) || OTHER_OUTPUT.test(type) || (type === "tar" && isMoved);
}

/** Whether a file has the log's own name in another directory, or is the archive of such a file or of the log. */
export function isMovedLog(path: string, log: string): boolean {
  return path !== log && basename(uncompressedPath(path)) === basename(log);
}
