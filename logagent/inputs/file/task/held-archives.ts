import { closeSync } from "node:fs";
import { openAgain } from "../../../files/open.ts";
import type { NamedFile } from "../../../files/times.ts";
import type { Stream } from "../stream/stream.ts";
import type { SourceContext } from "./context.ts";

interface Held extends NamedFile {
  readonly fd: number;
  readonly claim: Disposable;
}

/** Keeps open the archives that wait to be decompressed. During an outage, rotation would delete them before their turn. */
export class HeldArchives {
  readonly #context: SourceContext;
  readonly #held = new Map<Stream, Held>();

  constructor(context: SourceContext) {
    this.#context = context;
  }

  /** The archive under a path that works even if it is deleted. */
  of(stream: Stream | undefined): NamedFile | undefined {
    const held = stream && this.#held.get(stream);
    return held && { path: held.path, stats: held.stats };
  }

  /** Leaves half of the descriptors free, because decompressing an archive takes another one. */
  hold(stream: Stream, archive: NamedFile): void {
    const { deps, openLimits } = this.#context;
    const { descriptors } = deps.registry;
    if (this.#held.has(stream) || !descriptors.hasRoomFor(descriptors.limit / 2 + 1)) return;
    const opened = openAgain({ ...archive, logPath: stream.logPath }, openLimits);
    if (opened.kind !== "open") return;
    const { fd, stats } = opened;
    this.#held.set(stream, { fd, stats, path: `/proc/self/fd/${fd}`, claim: descriptors.claim() });
  }

  release(stream: Stream): void {
    const held = this.#held.get(stream);
    if (held === undefined) return;
    this.#held.delete(stream);
    held.claim[Symbol.dispose]();
    closeSync(held.fd);
  }
}
