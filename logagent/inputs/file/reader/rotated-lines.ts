import { unlessSystemError } from "../../../../base/errors.ts";
import { containerFormat } from "../../../../conf/collect/containers.ts";
import { hashOf, holdsBefore, isSameBytes } from "../../../files/hash.ts";
import { findHole } from "../../../files/holes.ts";
import { bytesAt } from "../../../files/probe.ts";
import { afterLostRows, ignoringLoss } from "../../../pipeline/container/lost-rows.ts";
import {
  FOLLOWING_BYTES,
  startAfter,
  startAfterBytes,
  startsWithinLine,
} from "../../../pipeline/container/rotated-lines.ts";
import { LINE_START, type LinePosition } from "../../../pipeline/framing/types.ts";
import { protectsText } from "../../../pipeline/rules/selection.ts";
import type { PipelineInput } from "../../../pipeline/rules/types.ts";
import { type Checkpoint, isDone } from "../../../state/checkpoints/checkpoint.ts";
import { wasAtPath } from "../stream/blind-window.ts";
import type { Stream } from "../stream/stream.ts";
import type { Streams } from "../task/streams.ts";
import { endOfPreviousFile } from "./previous-file.ts";
import { readPreceding, type Shipment } from "./read-chunk.ts";

/** A file waits this long to learn whether rows before it are lost. Then they count as lost. */
const UNSURE_WAIT_MS = 60_000;

/**
 * Carries a container's unfinished line from a rotated file to the next. The next file skips joined rows only once their
 * record is acknowledged, so a crash loses neither half. Checkpoints hold offsets and a hash for this, and no text.
 */
export class RotatedLines {
  readonly #streams: Streams;
  /** By the next file's checkpoint. That of a deleted file may leave the store before the next file starts. */
  readonly #previous = new WeakMap<Checkpoint, Checkpoint>();

  constructor(streams: Streams) {
    this.#streams = streams;
  }

  /** The first bytes of the next file, if that file is open and still waits for this one. */
  following(shipment: Shipment): PipelineInput["following"] {
    const next = this.#waitingAfter(shipment);
    const file = next && this.#streams.files.get(next);
    // The search may find another file between the two.
    if (file === undefined || file.stream.pendingSearch?.waitsUntilMs !== undefined) return undefined;
    if (this.#protectsRows(shipment) && hasLoss(shipment.checkpoint)) return undefined;
    const bytes = unlessSystemError(() => bytesAt(file.fd, 0, Math.min(file.size, FOLLOWING_BYTES)));
    if (bytes === undefined || findHole(bytes, 0) !== undefined) return undefined;
    return { bytes, head: hashOf(bytes) };
  }

  /** Call this before a file's last delivery. It gives the next file a start that is safe whether or not the delivery succeeds. */
  ending(shipment: Shipment, end: LinePosition): void {
    const startPosition = startAfter(end, { skipsJoined: false });
    const next = this.#waitingAfter(shipment)?.checkpoint;
    if (startPosition === undefined || next === undefined) return;
    this.#previous.set(next, shipment.checkpoint);
    this.#streams.dispatch(next, { kind: "lineContinued", startPosition });
  }

  /** Whether the rules need {@link searchBefore}, because the file is the first that the agent reads of its log. */
  needsSearch(shipment: Shipment): boolean {
    const { checkpoint, cursor } = shipment;
    if (cursor.readTo > 0 || checkpoint.startPosition !== undefined) return false;
    return this.#protectsRows(shipment) && this.#checkpointBefore(shipment) === undefined;
  }

  /** Takes the file's start from the end of the newest rotated file. Docker may have compressed that file. */
  async searchBefore(shipment: Shipment): Promise<void> {
    const { checkpoint } = shipment;
    const tail = await endOfPreviousFile(shipment, this.#streams.context, FOLLOWING_BYTES);
    if (tail === undefined) return;
    if (tail === "unreadable") return this.#beginAfterLoss(checkpoint);
    const startPosition = startAfterBytes(tail, "auto");
    if (startPosition !== undefined)
      this.#streams.dispatch(checkpoint, { kind: "lineContinued", startPosition });
  }

  /** Sets the position of a cursor at offset 0. Returns false if the file must wait. Throws what `read` throws. */
  begin(shipment: Shipment): boolean {
    const { file, checkpoint, cursor } = shipment;
    if (!this.#isContainerLog(shipment)) return true;
    const previous = this.#checkpointBefore(shipment);
    if (previous !== undefined) {
      const { offset, position } = this.#streams.of(previous)?.cursor ?? previous;
      const head = position?.log?.joined?.head;
      if (head !== undefined && previous.offset < offset) return false;
      const skipsJoined = head !== undefined && isSameBytes(head, bytesAt(file.fd, 0, head.length));
      const startPosition = startAfter(position, { skipsJoined });
      const isAtEnd = head !== undefined || offset >= previous.seen;
      if (startPosition !== undefined && isAtEnd)
        this.#streams.dispatch(checkpoint, { kind: "lineContinued", startPosition });
    }
    const rows = this.#rowsBefore(shipment, previous);
    if (rows === "undecided") return false;
    if (rows === "lost") this.#beginAfterLoss(checkpoint);
    else if (checkpoint.startPosition?.log?.afterLoss !== undefined && !this.#protectsRows(shipment))
      this.#streams.dispatch(checkpoint, {
        kind: "lineContinued",
        startPosition: ignoringLoss(checkpoint.startPosition),
      });
    cursor.position = checkpoint.startPosition ?? LINE_START;
    return true;
  }

  /** The position at which reading resumes after damaged bytes. */
  afterDamage(shipment: Shipment): LinePosition {
    return this.#protectsRows(shipment) ? afterLostRows() : LINE_START;
  }

  /** Up to `count` bytes before the next chunk. They reach into the previous file if a line began there. */
  preceding(shipment: Shipment, count: number): Buffer | "lost" {
    const own = readPreceding(shipment, count);
    if (own === "lost" || own.length === count || !startsWithinLine(shipment.checkpoint.startPosition))
      return own;
    const previous = this.#checkpointBefore(shipment);
    const stream = previous && this.#streams.of(previous);
    const file = stream && this.#streams.files.get(stream);
    if (file === undefined || file.isBuffered || hasLoss(file.checkpoint)) return "lost";
    const { offset, tail } = file.cursor;
    if (offset < count && startsWithinLine(file.checkpoint.startPosition)) return "lost";
    const length = Math.min(offset, count);
    const bytes = unlessSystemError(() =>
      holdsBefore(file.fd, tail, offset) ? bytesAt(file.fd, offset - length, length) : undefined,
    );
    return bytes?.length === length ? Buffer.concat([bytes, own]) : "lost";
  }

  #waitingAfter(shipment: Shipment): Stream | undefined {
    const { stream } = shipment;
    if (stream.state !== "reading" || !this.#isContainerLog(shipment)) return undefined;
    const { streams } = stream.path;
    const next = streams[streams.indexOf(stream) + 1];
    return next?.sentTo === 0 && next.shipment === undefined ? next : undefined;
  }

  /** After a restart, a file that is fully shipped has a checkpoint but may have no stream. */
  #checkpointBefore({ stream, checkpoint }: Shipment): Checkpoint | undefined {
    const { startedAtMs = Number.POSITIVE_INFINITY } = checkpoint;
    const { deps, entry } = this.#streams.context;
    return [
      this.#previous.get(checkpoint),
      ...stream.path.streams.map((one) => one.checkpoint),
      ...[...deps.checkpoints.ofPath(stream.logPath)].filter((one) => one.entry === entry.path),
    ]
      .filter((one) => (one?.startedAtMs ?? startedAtMs) < startedAtMs)
      .sort((a, b) => (b?.startedAtMs ?? 0) - (a?.startedAtMs ?? 0))[0];
  }

  #beginAfterLoss(checkpoint: Checkpoint): void {
    const { path, id, startPosition } = checkpoint;
    if (startPosition?.log?.afterLoss === undefined)
      this.#streams.context.logger.warn(
        { path, file: id },
        "file follows a loss; the next line of each stream is masked, because it may be incomplete",
      );
    this.#streams.dispatch(checkpoint, {
      kind: "lineContinued",
      startPosition: afterLostRows(startPosition),
    });
  }

  /** What the rules must assume about the rows between `previous` and this file. A search ends the state `undecided`. */
  #rowsBefore(shipment: Shipment, previous: Checkpoint | undefined): "intact" | "lost" | "undecided" {
    const { checkpoint, stream } = shipment;
    if (!this.#protectsRows(shipment)) return "intact";
    const { checkpoints, clock } = this.#streams.context.deps;
    const followsMissedFile =
      previous === undefined
        ? checkpoints.newestLosses.some(
            ({ path, reason, noticedAtMs }) =>
              path === stream.logPath &&
              reason === "gone before it was opened" &&
              noticedAtMs < (checkpoint.foundAtMs ?? 0),
          )
        : previous.precedesLoss === true;
    if (checkpoint.followsLoss === true || followsMissedFile) return "lost";
    // An archive that seems to be growing may turn out to be damaged.
    const { unsureSinceMs } = stream.path;
    if (unsureSinceMs !== undefined)
      return clock.monotonicMs() - unsureSinceMs < UNSURE_WAIT_MS ? "undecided" : "lost";
    const older = [...checkpoints.ofPath(stream.logPath)]
      .filter((one) => mayBeBetween(one, previous, checkpoint))
      .concat(previous ?? []);
    const isEmptyBesideLoss = ({ seen, followsLoss, precedesLoss }: Checkpoint) =>
      seen === 0 && (followsLoss === true || precedesLoss === true);
    if (older.some((one) => hasLoss(one) || isEmptyBesideLoss(one))) return "lost";
    const isMissing = (one: Checkpoint) => this.#streams.of(one)?.location === "missing" && !isDone(one);
    return older.some(isMissing) ? "undecided" : "intact";
  }

  #protectsRows(shipment: Shipment): boolean {
    const { settings } = this.#streams.context;
    return this.#isContainerLog(shipment) && protectsText(settings.rulesOf(shipment.checkpoint));
  }

  #isContainerLog({ checkpoint }: Shipment): boolean {
    return (
      containerFormat(this.#streams.context.settings.rulesOf(checkpoint).container, checkpoint.path) !==
      "none"
    );
  }
}

/** A damaged archive has no place in the order, nor has a file that was empty when last seen. */
function mayBeBetween(one: Checkpoint, previous: Checkpoint | undefined, next: Checkpoint): boolean {
  const { startedAtMs, foundAtMs = 0 } = one;
  if (one === next || (previous !== undefined && isInOlderFile(one, previous))) return false;
  if (foundAtMs >= (next.foundAtMs ?? Number.POSITIVE_INFINITY) && !isInOlderFile(one, next))
    return one.isCompressed === true && hasLoss(one);
  return startedAtMs === undefined && foundAtMs >= (previous?.foundAtMs ?? 0);
}

/** A truncation may be noticed only after the next file was found. A copy's creation time says nothing about its stream. */
function isInOlderFile(one: Checkpoint, other: Checkpoint): boolean {
  if (one.birthtimeNs >= other.birthtimeNs || !wasAtPath(one)) return false;
  // A plain file that was rotated unseen is no copy of an earlier stream if it began after the truncation.
  const beganLater =
    other.isCompressed !== true && (other.startedAtMs ?? 0) > (one.writtenAtMs ?? Number.POSITIVE_INFINITY);
  return wasAtPath(other) || (one.followsLoss === true && beganLater);
}

/** A write without growth, such as a `touch`, leaves the file's last row as it was shipped. */
function hasLoss({ account, rewrittenAtMs }: Checkpoint): boolean {
  const knownRewrites = rewrittenAtMs === undefined ? 0 : 1;
  return account.lost > 0 || account.lossesUnknown > knownRewrites;
}
