import { gzipSync } from "node:zlib";
import type { Random } from "../../../../base/random.ts";
import type { Inode } from "../inode.ts";
import { pick } from "../plan.ts";
import type { World } from "../world.ts";

/** Directives of logrotate. None of these settings loses a byte while the writer pauses for the copy. */
export interface Rotation {
  readonly copies: boolean;
  readonly compress: "no" | "at once" | "delayed";
}

export interface HostOptions {
  readonly world: World;
  readonly path: string;
  readonly rotation: Rotation;
  readonly rotations: number;
  readonly random: Random;
  readonly onLine: (line: string) => void;
}

/** One system call. It follows the last one after `afterMs`. */
export interface HostCall {
  readonly afterMs: number;
  readonly what: string;
  act(): void;
}

type Calls = Generator<HostCall, void>;

const CALL_PAUSES_MS = [0, 0, 0, 1, 5, 30, 200];
const WRITE_PAUSES_MS = [1, 30, 200, 600, 1_500];
/** No file gets a number in the tick in which another file had it. */
const ROTATION_PAUSES_MS = [25, 100, 1_000, 3_000, 12_000];
const WRITES_MAX = 4;
const LINES_MAX = 6;
const PART_BYTES = 20;

/** A program that writes a log, and logrotate. The calls of logrotate are those that strace shows of version 3.21, in that order. */
export class Host {
  readonly #options: HostOptions;
  #log: Inode;

  /** It creates the log. */
  constructor(options: HostOptions) {
    this.#options = options;
    this.#log = options.world.create(options.path);
  }

  /** Each call must have acted before the next one is asked for. */
  *calls(): Calls {
    for (let done = 0; done < this.#options.rotations; done += 1) {
      yield* this.#writes();
      yield this.#call("logrotate starts", () => undefined, ROTATION_PAUSES_MS);
      yield* this.#rotate(done);
    }
    yield* this.#writes();
  }

  *#writes(): Calls {
    const { random } = this.#options;
    for (let left = Math.floor(random.next() * (WRITES_MAX + 1)); left > 0; left -= 1)
      yield* random.next() < 0.3
        ? this.#writeInParts()
        : [this.#call("write", () => this.#write(), WRITE_PAUSES_MS)];
  }

  /** A look in between finds an unfinished line. */
  *#writeInParts(): Calls {
    const { world, onLine } = this.#options;
    const line = world.line(this.#log.content, 0.5);
    const begin = () => {
      this.#write();
      world.append(this.#log, line.subarray(0, PART_BYTES));
      onLine(`${line}`);
    };
    yield this.#call("write, and begin a line", begin, WRITE_PAUSES_MS);
    yield this.#call("end the line", () => world.append(this.#log, line.subarray(PART_BYTES)));
  }

  #write(): void {
    const { world, random, onLine } = this.#options;
    for (let left = 1 + Math.floor(random.next() * LINES_MAX); left > 0; left -= 1) {
      const line = world.line(this.#log.content, random.next() * 0.9);
      world.append(this.#log, line);
      onLine(`${line}`);
    }
  }

  *#rotate(olderFiles: number): Calls {
    const { world, path, rotation } = this.#options;
    const ending = rotation.compress === "no" ? "" : ".gz";
    if (rotation.compress === "delayed") yield* this.#compress(world.at(`${path}.1`)?.mtimeNs);
    for (let at = olderFiles; at >= 1; at -= 1)
      yield this.#rename(`${path}.${at}${ending}`, `${path}.${at + 1}${ending}`);
    const { mtimeNs } = this.#log;
    yield* rotation.copies ? this.#copyAndTruncate() : this.#renameAndCreate();
    if (rotation.compress === "at once") yield* this.#compress(mtimeNs);
  }

  *#copyAndTruncate(): Calls {
    const { world, path } = this.#options;
    yield* this.#writeFile(`${path}.1`, Buffer.from(this.#log.content.bytes));
    yield this.#call("truncate", () => world.truncate(this.#log, 0));
    yield* this.#maybeWrite();
  }

  *#renameAndCreate(): Calls {
    const { world, path } = this.#options;
    yield this.#rename(path, `${path}.1`);
    yield* this.#maybeWrite();
    yield this.#call("create", () => world.create(path));
    yield* this.#maybeWrite();
    yield this.#call("reopen", () => {
      world.closeWriter(this.#log);
      this.#log = this.#fileAt(path);
    });
  }

  /** The compressed file gets `mtimeNs`. Undefined: there is nothing to compress. */
  *#compress(mtimeNs: bigint | undefined): Calls {
    const { world, path } = this.#options;
    if (mtimeNs === undefined) return;
    yield* this.#writeFile(`${path}.1.gz`, gzipSync(this.#fileAt(`${path}.1`).content.bytes));
    yield* this.#maybeWrite();
    yield this.#call("set the time", () => world.setWriteTime(this.#fileAt(`${path}.1.gz`), mtimeNs));
    yield this.#call("unlink", () => world.unlink(`${path}.1`));
  }

  /** It takes two writes. */
  *#writeFile(path: string, bytes: Buffer): Calls {
    const { world, random } = this.#options;
    const half = Math.floor(random.next() * bytes.byteLength);
    yield this.#call(`create ${path}`, () => world.create(path));
    for (const part of [bytes.subarray(0, half), bytes.subarray(half)])
      if (part.byteLength > 0)
        yield this.#call(`write ${part.byteLength} bytes to it`, () =>
          world.append(this.#fileAt(path), part),
        );
    world.closeWriter(this.#fileAt(path));
  }

  *#maybeWrite(): Calls {
    if (this.#options.random.next() < 0.4) yield this.#call("write", () => this.#write());
  }

  #rename(from: string, to: string): HostCall {
    return this.#call(`rename ${from} ${to}`, () => this.#options.world.rename(from, to));
  }

  #fileAt(path: string): Inode {
    const inode = this.#options.world.at(path);
    if (inode === undefined) throw new Error(`no file at ${path}`);
    return inode;
  }

  #call(what: string, act: () => void, pausesMs: readonly number[] = CALL_PAUSES_MS): HostCall {
    return { what, act, afterMs: pick(pausesMs, this.#options.random.next()) };
  }
}
