// Closes the files of a volume whose pod has exited. The kubelet retries a busy unmount after 0.5, 1.5, 3.5 and 7.5 s, and
// the pod is deleted only then.

import type { Clock } from "../../../../base/async/clock.ts";
import type { FileRegistry } from "../registry/registry.ts";
import type { Stream } from "../stream/stream.ts";
import type { Unmount } from "../stream/transitions.ts";
import type { Streams } from "../task/streams.ts";
import type { VolumeLink } from "./link.ts";

const STEP_MS = 50;
/** The longest wait for the last scan. */
const SCAN_MS_MAX = 4_000;
/** The time that the sink gets for the last lines. Then they are copied to the disk buffer. */
const SHIP_MS = 1_000;
/** The time that a scan gets to decompress the archives that a task holds open. */
const ARCHIVES_MS = 3_000;

/** A running tail task. */
export interface Reader {
  readonly streams: Streams;
  /** Has the task poll as soon as possible. */
  wake(): void;
  isStopping(): boolean;
}

export interface ReleaseDeps {
  readonly readers: ReadonlySet<Reader>;
  readonly registry: FileRegistry;
  readonly clock: Clock;
}

export function scanSoon(readers: Iterable<Reader>): void {
  for (const reader of readers) {
    reader.streams.context.timing.searchSoon();
    reader.wake();
  }
}

/**
 * Resolves when each entry has a task that has opened the files that exist now. A task that stops closes its files, so this waits
 * for the task that replaces it. A file may also be closed just after a scan, with lines that only the link leads to.
 */
export async function scanOnceMore(
  link: Pick<VolumeLink, "has">,
  entries: () => readonly string[],
  { readers, clock }: ReleaseDeps,
): Promise<void> {
  const untilMs = clock.monotonicMs() + SCAN_MS_MAX;
  const begun = new Map(readers.values().map((one) => [one, one.streams.context.timing.scans]));
  const isClosedEarly = ({ logPath, isActive, isOpen, checkpoint, sentTo }: Stream) =>
    link.has(logPath) && isActive && !isOpen && (checkpoint?.seen ?? 0) > sentTo;
  const hasScanned = (reader: Reader) =>
    !reader.isStopping() &&
    reader.streams.context.timing.ended > (begun.get(reader) ?? 0) &&
    !reader.streams.all.some(isClosedEarly);
  for (; clock.monotonicMs() < untilMs; await clock.sleep(STEP_MS)) {
    const done = new Set(
      readers
        .values()
        .filter(hasScanned)
        .map(({ streams }) => streams.context.entry.path),
    );
    if (entries().every((path) => done.has(path))) return;
    scanSoon(readers.values().filter((reader) => !hasScanned(reader)));
  }
}

/**
 * Resolves when no file in the volume is open. Call this once the link is gone, or with `isRelinked` once it leads to another
 * pod's mount.
 */
export async function closeFiles(
  link: VolumeLink,
  { isRelinked, ...facts }: Unmount & { readonly isRelinked: boolean },
  { readers, registry, clock }: ReleaseDeps,
): Promise<void> {
  const startMs = clock.monotonicMs();
  const unmount = { kind: "unmount", dueMs: startMs + SHIP_MS, ...facts } as const;
  for (; ; await clock.sleep(STEP_MS)) {
    const open = [...registry.files].filter(
      ({ stream, fd }) => link.has(stream.logPath) && link.isMountOf(fd),
    );
    for (const file of open)
      registry.evict(file, isRelinked && !file.isNameless ? { kind: "reopen" } : unmount);
    let holdsArchive = false;
    for (const { streams, wake } of readers) {
      for (const stream of streams.all.filter(({ logPath }) => link.has(logPath))) {
        const { checkpoint, state, location } = stream;
        if (isRelinked || clock.monotonicMs() - startMs >= ARCHIVES_MS) streams.archives.release(stream);
        holdsArchive ||= streams.archives.of(stream) !== undefined;
        // The last scan found a closed file unchanged, so its end is known.
        const isClosed =
          state === "closed" && (location === "active" || location === "rotated" || location === "archived");
        if (!isRelinked && isClosed && checkpoint !== undefined && checkpoint.seen <= stream.sentTo)
          streams.dispatch(checkpoint, { kind: "unmounted", savedTo: checkpoint.seen, ...facts });
      }
      streams.context.flush.hurry();
      if (holdsArchive) streams.context.timing.searchSoon();
      wake();
    }
    if (open.length === 0 && !holdsArchive) return;
  }
}

/** A stream that continued in the disk buffer goes back to its file, which may grow again. */
export function leaveBuffer(link: VolumeLink, { readers, registry }: ReleaseDeps): void {
  for (const { streams } of readers)
    for (const file of streams.files.values())
      if (file.isBuffered && file.checkpoint.presence === "missing" && link.has(file.stream.logPath))
        registry.evict(file, { kind: "reopen" });
}

/** Closes the files that are shipped. A scan opens them again when they change. */
export function closeIdleFiles(link: VolumeLink, { readers, clock }: ReleaseDeps): void {
  for (const { streams } of readers)
    for (const file of streams.files.values()) {
      const { kind } = file.closeCost;
      if (link.has(file.stream.logPath) && (kind === "idle" || kind === "lingering"))
        file.givesWaySinceMs ??= clock.monotonicMs();
    }
}

/** Whether a file in the volume stays open because its lines lack their metadata. */
export function awaitsMetadata(link: VolumeLink, { readers }: ReleaseDeps): boolean {
  return readers
    .values()
    .some(({ streams: { files, context } }) =>
      files
        .values()
        .some(
          (file) =>
            link.has(file.stream.logPath) &&
            !file.isShipped &&
            context.settings.lacksMetadata(file.checkpoint),
        ),
    );
}

/** Reports a possible loss for each log in a volume that may be written and deleted while the agent doesn't read it. */
export function reportUnwatched(link: VolumeLink, { readers }: ReleaseDeps): void {
  for (const { streams } of readers)
    for (const { checkpoint, isActive, logPath } of streams.all)
      if (isActive && checkpoint !== undefined && link.has(logPath))
        streams.dispatch(checkpoint, {
          kind: "streamsMissed",
          reason: "unmounted, and not in the disk buffer",
        });
}
