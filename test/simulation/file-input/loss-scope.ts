// What a loss record is about: one stream, and for a possible loss also the files of one blind window. It excuses nothing else.
import { isSameBytes } from "../../../logagent/files/hash.ts";
import type { Checkpoint } from "../../../logagent/state/checkpoints/checkpoint.ts";
import { CheckpointStore } from "../../../logagent/state/checkpoints/checkpoint-store.ts";
import type { LossRecord } from "../../../logagent/state/losses/loss.ts";
import type { Content } from "./content.ts";
import type { History } from "./history.ts";
import { IMAGE_BTIME_NS } from "./inode.ts";

/** The file that a file ID named before the loss, which may move its stream to a copy. */
interface NamedStream extends Pick<Checkpoint, "ino" | "birthtimeNs" | "fingerprint"> {
  readonly ambiguousPaths: () => readonly string[];
}
type Listener = (loss: LossRecord, stream: NamedStream) => void;

/** Both sets have only originals. */
export interface LossScope {
  /** The contents that its file ID stands for. There are several if the disk did not show a difference between them. */
  readonly stream: ReadonlySet<Content>;
  /** The contents that no agent saw at the path, in the blind window that it reports. */
  readonly window: ReadonlySet<Content>;
}

export const MISSED_FILE: LossRecord["reason"] = "another file may have been at the path";

let listener: Listener | undefined;
const { update } = CheckpointStore.prototype;
CheckpointStore.prototype.update = function (checkpoint, changes, losses) {
  const { ino, birthtimeNs, fingerprint } = checkpoint;
  const records = update.call(this, checkpoint, changes, losses);
  for (const loss of records)
    listener?.(loss, { ino, birthtimeNs, fingerprint, ambiguousPaths: () => checkpoint.unclear ?? [] });
  return records;
};

/** Replaces the listener for new loss records. If no line was sent under a file ID, no output shows which file it names. */
export function watchLosses(next: Listener): void {
  listener = next;
}

/** Call at the moment of the loss record. */
export function scopeOf(loss: LossRecord, named: NamedStream, history: History): LossScope {
  const ofPath = history.world.contents.filter(({ inode }) => inode.pastPaths.has(loss.path));
  const stream = new Set(contentsNamed(named, ofPath, history).map(({ original }) => original));
  const originals = ofPath.filter(({ copyOf }) => copyOf === undefined);
  const window = new Set(
    [...stream].flatMap((content) => blindWindowBeside(content, { loss, originals }, history)),
  );
  // Right after this record, the agent names the files that it means, in a `possibly-rotated-file` problem.
  if (loss.reason === MISSED_FILE)
    queueMicrotask(() => {
      for (const { content } of named.ambiguousPaths().flatMap((path) => history.world.at(path) ?? []))
        window.add(content.original);
    });
  return { stream, window };
}

function contentsNamed(named: NamedStream, contents: readonly Content[], history: History): Content[] {
  const { ino, birthtimeNs, fingerprint } = named;
  const isInFile = ({ inode }: Content) =>
    (inode.ino === ino && inode.btimeNs === birthtimeNs) ||
    (inode.wasCopiedUp === true && birthtimeNs === IMAGE_BTIME_NS);
  const inFile = contents.filter(isInFile);
  if (fingerprint.length === 0)
    return inFile.filter((one) => one === inFile.at(-1) || (history.of(one).seen?.readTo ?? 0) === 0);
  const alike = contents.filter(({ bytes }) =>
    isSameBytes(fingerprint, bytes.subarray(0, fingerprint.length)),
  );
  const first = alike.find(isInFile);
  // The checkpoint of a compressed or buffered stream may name another file.
  if (first === undefined) return alike;
  // A rewrite that can't be read looks like more of the same stream.
  return inFile.filter(
    (one) => alike.includes(one) || (one.number > first.number && history.of(one).hadReadError),
  );
}

function blindWindowBeside(
  content: Content,
  { loss, originals }: { readonly loss: LossRecord; readonly originals: readonly Content[] },
  history: History,
): Content[] {
  const untilSeen = (contents: Content[]) => {
    const end = contents.findIndex((one) => history.wasSeenAtPath(one));
    return end === -1 ? { unseen: contents } : { unseen: contents.slice(0, end), next: contents[end] };
  };
  const after = untilSeen(originals.filter(({ number }) => number > content.number));
  if (loss.reason === MISSED_FILE) {
    // If the agent knows no earlier file, it names the one that has ended the window.
    const before = untilSeen(originals.filter(({ number }) => number < content.number).reverse());
    return history.world.at(loss.path)?.content === content ? before.unseen : after.unseen;
  }
  // A file that is lost later says nothing about a window that has closed.
  const lostAt = history.of(content).unreachableAt ?? history.now;
  const nextSeenAt = after.next && history.of(after.next).firstSeenAt;
  return after.unseen.filter((one) => lostAt <= (nextSeenAt ?? history.of(one).missedAt ?? history.now));
}
