import { dirname } from "node:path";
import { unlessSystemError } from "../../../../base/errors.ts";
import { firstSize, hashAfterHole, hashBefore, hashHead } from "../../../files/hash.ts";
import { Probe } from "../../../files/probe.ts";
import type { NamedFile } from "../../../files/times.ts";
import { writtenSize } from "../../../files/zero-padding.ts";
import { topicOfFile } from "../../../pipeline/rules/path-variables.ts";
import {
  type Checkpoint,
  type FileIdentity,
  hasEndedInPlace,
  identityOf,
  NO_BYTES,
} from "../../../state/checkpoints/checkpoint.ts";
import { neverAtPathMs } from "../stream/blind-window.ts";
import type { SourceContext } from "./context.ts";

interface ProbedFile {
  readonly path: string;
  readonly probe: Probe;
  readonly identity: FileIdentity;
}

/** The fields of a new checkpoint that come from its file. */
export type FirstSample = FileIdentity &
  Pick<
    Checkpoint,
    "path" | "fingerprint" | "offset" | "tail" | "furthest" | "seen" | "seenAtMs" | "statSize"
  > & {
    readonly writtenAtMs: number;
  };

/** Samples a new stream that will be read from `offset`. An unreadable file gets an empty fingerprint. */
export function firstSample(
  { path, probe, identity }: ProbedFile,
  {
    offset,
    nowMs,
    isReadable = true,
  }: { readonly offset: number; readonly nowMs: number; readonly isReadable?: boolean },
): FirstSample {
  const fingerprint = isReadable ? hashHead(probe) : NO_BYTES;
  const size = firstSize(probe, fingerprint, writtenSize(probe, probe.size));
  return {
    ...identityOf(identity),
    path,
    fingerprint,
    offset,
    tail: hashBefore(probe, offset),
    ...hashAfterHole(probe, fingerprint, size),
    seen: Math.max(size, offset),
    seenAtMs: nowMs,
    writtenAtMs: Math.ceil(probe.mtimeMs),
    statSize: probe.size,
  };
}

export function createCheckpoint(
  sample: FirstSample &
    Pick<
      Checkpoint,
      "reusedAtMs" | "leftAtMs" | "excludedUntilMs" | "formerIds" | "withheldFrom" | "filteredBy"
    >,
  { entry, deps }: SourceContext,
): Checkpoint {
  const { path } = sample;
  return deps.checkpoints.create({
    ...sample,
    // A new config may have given the path to another entry.
    entry: deps.owners.newOwnerOf({ path, entry: entry.path }) ?? entry.path,
    topic: topicOfFile(entry, path),
  });
}

/** Creates the checkpoint of the stream that has replaced `before` in its file. An open blind window stays open. */
export function createSuccessor(
  before: Checkpoint,
  { fd, identity }: { readonly fd: number; readonly identity: FileIdentity },
  context: SourceContext,
): Checkpoint {
  const { path, seenAtMs, leftAtMs, excludedUntilMs } = before;
  // An earlier probe may have cached the old content.
  const file = { path, identity, probe: new Probe(fd) };
  const sample =
    unlessSystemError(() => firstSample(file, { offset: 0, nowMs: seenAtMs })) ??
    firstSample(file, { offset: 0, nowMs: seenAtMs, isReadable: false });
  return createCheckpoint(
    {
      ...sample,
      ...(leftAtMs !== undefined && { leftAtMs }),
      ...(excludedUntilMs !== undefined && { excludedUntilMs }),
      ...(hasEndedInPlace(before) && { reusedAtMs: sample.writtenAtMs }),
    },
    context,
  );
}

/** Creates the checkpoint of a rotated file that was never seen at its log's path. Later searches find the file by it. */
export function createUnseen(
  { path, stats, logPath }: NamedFile & { readonly logPath: string },
  content: Pick<
    Checkpoint,
    | "fingerprint"
    | "seen"
    | "isCompressed"
    | "furthest"
    | "copyOf"
    | "formerIds"
    | "withheldFrom"
    | "filteredBy"
  >,
  { entry, deps }: SourceContext,
): Checkpoint {
  return deps.checkpoints.create({
    ...identityOf(stats),
    path: logPath,
    ...(dirname(path) !== dirname(logPath) && { folder: dirname(path) }),
    entry: entry.path,
    topic: topicOfFile(entry, logPath),
    offset: 0,
    tail: NO_BYTES,
    seenAtMs: deps.clock.wallMs(),
    leftAtMs: neverAtPathMs(stats),
    ...content,
  });
}
