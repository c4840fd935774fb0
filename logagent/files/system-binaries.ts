// The binary files that Linux hosts keep among their logs. They have no lines, and several are overwritten in place, which would
// count as a loss. Both the name and the content must fit, so a text log is shipped whatever its name and its odd bytes.

import { closeSync, fstatSync, readlinkSync } from "node:fs";
import { constants, gunzipSync } from "node:zlib";
import { unlessSystemError } from "../../base/errors.ts";
import { unambiguousActivePaths } from "../../base/patterns/rotated-names.ts";
import { someOf } from "../../base/text/format.ts";
import { type Problem, problem } from "../../conf/diagnostics/problems.ts";
import { compressionOf, isText } from "./formats.ts";
import { type OpenLimits, openLogFile, peek } from "./open.ts";
import { bytesAt } from "./probe.ts";

interface Format {
  /** The first bytes, in hex. Without it, the file is an array of C structs that are padded with zeros. */
  readonly magic?: RegExp;
}

/** A number or date, and a compressor's extension. */
const ROTATED = String.raw`(?:[-._]\d[-._\d]*|\.old|\.migrated)?(?:\.(?:gz|xz|bz2|zst))?$`;
const named = ({ source }: RegExp) => new RegExp(`/(?:${source})${ROTATED}`);

const FORMATS: readonly (Format & { readonly name: RegExp })[] = [
  // utmp(5), lastlog(8), faillog(5), pam_tally2(8) and acct(5).
  { name: named(/[uwb]tmpx?|lastlog|faillog|tallylog|pacct/) },
  // systemd's "LPKSHHRH".
  { name: named(/[^/]+\.journal~?/), magic: /^4c504b5348485248/ },
  // wtmpdb and lastlog2: an SQLite database, its rollback journal before and after the sync, its WAL and the WAL's index.
  {
    name: named(/(?:wtmp(?:_\d+)?|lastlog2)\.db(?:-journal|-wal|-shm)?/),
    magic: /^(?:53514c69746520666f726d6174203300|d9d505f9|0{24}|377f068[23]|18e22d00)/,
  },
  // sysstat and atop, in either byte order. sysstat's `sarDD` reports are text.
  { name: named(/sa\d\d|sa\d{8}/), magic: /^(?:96d5|d596)/ },
  { name: named(/atop_\d{8}/), magic: /^(?:efbeedfe|feedbeef)/ },
  // The binary log of MySQL and MariaDB, whose header changes when it is closed.
  { name: named(/[^/]*bin(?:log)?\.\d{6}/), magic: /^fe62696e/ },
  // Each run of apt replaces this dump of its planner's input. It looks like the archive of a log that was never seen.
  { name: /\/eipp\.log\.xz$/, magic: /^fd377a585a00/ },
];

/** systemd links /var/log/README to this page. It is no log either, and the default `allow` would refuse it. */
const SYSTEMD_README = "/systemd/README.logs";

/** The smallest struct has 32 bytes, and each has padding this close to both of its ends. */
const SAMPLE_BYTES = 64;
/** Enough for a gzip header and the first Huffman tables. It inflates to 1 MiB at most. */
const GZIP_HEAD_BYTES = 1024;
/** UTF-16 text has shorter runs of zeros. */
const PADDING = Buffer.alloc(3);
const NEWLINE = 10;

/** Opens the file only if its name fits. */
export function isSystemBinary(path: string, limits: OpenLimits): boolean {
  if (path.endsWith("/README"))
    return unlessSystemError(() => readlinkSync(path))?.endsWith(SYSTEMD_README) === true;
  if (formatOf(path) === undefined) return false;
  const opened = openLogFile(path, limits);
  if (opened.kind === "gone") return false;
  // Usually only root may read btmp and tallylog, so their place has to do.
  if (opened.kind === "refused")
    return opened.problem.code === "file-permission-denied" && path.includes("/var/log/");
  try {
    return isOpenSystemBinary(path, opened.fd, limits);
  } finally {
    closeSync(opened.fd);
  }
}

/** False for an empty file, which may still become a text log. */
export function isOpenSystemBinary(path: string, fd: number, limits: OpenLimits): boolean {
  const format = formatOf(path);
  if (format === undefined) return false;
  const fits = () => {
    switch (compressionOf(fd)) {
      case undefined:
        return (
          startsAs(format, bytesAt(fd, 0, SAMPLE_BYTES)) && (format.magic !== undefined || endsInPadding(fd))
        );
      case "gzip":
        return startsAs(
          format,
          gunzipSync(bytesAt(fd, 0, GZIP_HEAD_BYTES), { finishFlush: constants.Z_SYNC_FLUSH }),
        );
      default:
        return !unambiguousActivePaths(path).some((log) => peek(log, limits, (active) => isText(active.fd)));
    }
  };
  return unlessSystemError(fits) === true;
}

/** No note if there are no paths. The shortest ones are named, because those of the journal keep changing. */
export function binaryFileNotes(paths: Iterable<string>): Problem[] {
  const sorted = [...paths].sort().sort((a, b) => a.length - b.length);
  return sorted.length === 0
    ? []
    : [problem("binary-files-skipped", { paths: someOf(sorted), count: sorted.length })];
}

function formatOf(path: string): Format | undefined {
  if (path.endsWith(".log")) return undefined;
  const nameAt = path.lastIndexOf("/");
  // pam_faillock(8) has a file of structs for each user.
  if (path.endsWith("/faillock", nameAt)) return {};
  const last = path.slice(nameAt);
  return FORMATS.find(({ name }) => name.test(last));
}

function startsAs({ magic }: Format, bytes: Buffer): boolean {
  const head = bytes.subarray(0, SAMPLE_BYTES);
  return magic?.test(head.toString("hex")) ?? head.includes(PADDING);
}

/** After `copytruncate`, a text log may start with zeros too. */
function endsInPadding(fd: number): boolean {
  const tail = bytesAt(fd, Math.max(0, fstatSync(fd).size - SAMPLE_BYTES), SAMPLE_BYTES);
  return tail.includes(PADDING) && tail.at(-1) !== NEWLINE;
}
