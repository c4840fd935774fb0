// conmon 2.2 gives a line that starts with `<4>` that priority, instead of the priority of its pipe. In a container that writes such
// prefixes, nothing shows which entry has the rest of a split line, and a wrong join would part a secret from its key. So with
// `redact`, these pieces are not joined. Each entry is a record, and is redacted as the rest of every line that it may continue.
//
// What `write_journald()` in conmon still shows:
//   1. The rest of a line has the priority of its pipe.
//   2. An entry of at least STDIO_BUF_SIZE bytes had no prefix, so it is from that pipe. A shorter one may be from either.
//   3. conmon reads the pipes in turn, so little text comes between two pieces that were written together.

import { BEFORE_BYTES_MAX, type PossibleStarts } from "../../pipeline/messages/message.ts";

export const STDIO_BUF_SIZE = 8192;
/** The priorities of a container's stdout and stderr. */
export const PIPE_PRIORITIES = ["6", "3"];
/** Within both limits after a piece, any entry with the priority of its pipe may be the rest, and not only the first. */
const INTERLEAVING = { bytes: 2 * STDIO_BUF_SIZE, us: 1_000_000 };
/** The text of older starts counts as lost. They pile up while one of the pipes is silent. */
const STARTS_MAX = 16;

interface Piece {
  readonly bytes: Uint8Array;
  readonly priority: string;
  readonly timeUs: number;
  readonly isOpen: boolean;
  /** The priority is from a prefix, so this is a first piece. */
  readonly hadPrefix: boolean;
  readonly isSelected: boolean;
}

/** The text so far of a line that may be incomplete. */
interface Start {
  readonly text: Buffer | "lost";
  readonly isSelected: boolean;
  readonly timeUs: number;
  /** The pipes that may have its rest. `awaited`: no entry with that priority has followed yet. */
  readonly pipes: Map<string, "awaited" | "possible">;
  /** An entry has followed that was probably the rest. */
  hasRest: boolean;
  bytesSince: number;
}

/** The lines of one container that later entries may continue. */
export class AmbiguousPieces {
  /** Oldest first. */
  #starts: Start[] = [];

  get isWithinLine(): boolean {
    return this.#starts.length > 0;
  }

  get awaitedPipes(): readonly string[] {
    return PIPE_PRIORITIES.filter((pipe) => this.#starts.some(({ pipes }) => pipes.get(pipe) === "awaited"));
  }

  addStart(line: Pick<Start, "text" | "isSelected" | "timeUs">, pipes: readonly string[]): void {
    const awaited = new Map(pipes.map((pipe) => [pipe, "awaited"] as const));
    this.#starts.push({ ...line, pipes: awaited, hasRest: false, bytesSince: 0 });
    const [oldest, next] = this.#starts;
    if (oldest === undefined || next === undefined || this.#starts.length <= STARTS_MAX) return;
    for (const [pipe, state] of oldest.pipes)
      if (next.pipes.get(pipe) !== "awaited") next.pipes.set(pipe, state);
    this.#starts.splice(0, 2, { ...next, text: "lost", isSelected: oldest.isSelected || next.isSelected });
  }

  /** Takes the container's next entry. It is selected if any line that it may belong to is. */
  add(piece: Piece): { readonly starts: PossibleStarts | undefined; readonly isSelected: boolean } {
    const { bytes, priority, timeUs } = piece;
    this.#expire(timeUs);
    const continued = piece.hadPrefix ? [] : this.#starts.filter(({ pipes }) => pipes.has(priority));
    const likely = continued.find(({ hasRest }) => !hasRest);
    const isCertainlyRest = bytes.length >= STDIO_BUF_SIZE && likely?.pipes.size === 1;
    const isSelected = piece.isSelected || continued.some((start) => start.isSelected);
    for (const start of this.#starts) start.bytesSince += bytes.length;
    for (const start of continued) {
      start.hasRest = true;
      if (bytes.length >= STDIO_BUF_SIZE) start.pipes.delete(priority);
      else start.pipes.set(priority, "possible");
    }
    this.#expire(timeUs);
    const all = continued.map(({ text }) => text);
    if (piece.isOpen) {
      const isPipeKnown = !piece.hadPrefix && PIPE_PRIORITIES.includes(priority);
      const befores = new Set([likely?.text ?? NOTHING, ...all, ...(isCertainlyRest ? [] : [NOTHING])]);
      for (const before of befores)
        this.addStart(
          { text: followedBy(before, bytes), isSelected, timeUs },
          isPipeKnown ? [priority] : PIPE_PRIORITIES,
        );
    }
    return { starts: all.length === 0 ? undefined : { all, likely: likely?.text }, isSelected };
  }

  #expire(nowUs: number): void {
    for (const { pipes, timeUs, bytesSince } of this.#starts) {
      if (nowUs - timeUs <= INTERLEAVING.us && bytesSince <= INTERLEAVING.bytes) continue;
      for (const [pipe, state] of pipes) if (state === "possible") pipes.delete(pipe);
    }
    this.#starts = this.#starts.filter(({ pipes }) => pipes.size > 0);
  }
}

const NOTHING = Buffer.alloc(0);

function followedBy(before: Start["text"], bytes: Uint8Array): Start["text"] {
  return before === "lost" ? before : Buffer.concat([before, bytes]).subarray(-BEFORE_BYTES_MAX);
}
