import { UsageError } from "../errors.ts";
import { type Io, inputOf } from "./io.ts";

const NEWLINE = 10;
/** Limit for a line read at a prompt. */
const LINE_BYTES_MAX = 64 * 1024;

/** Stdin, shared by consecutive readers. Each one continues where the previous one stopped. */
export class SharedInput implements AsyncIterable<Uint8Array> {
  readonly #io: Io;
  #chunks: AsyncIterator<Uint8Array, void> | undefined;
  /** Bytes that were read but not yet consumed. */
  #ahead = Buffer.alloc(0);

  constructor(io: Io) {
    this.#io = io;
  }

  /** Reads the next line, without its newline. At EOF it returns the remaining text, which may be empty. */
  async line(): Promise<string> {
    let bytes = Buffer.alloc(0);
    for await (const chunk of this) {
      bytes = Buffer.concat([bytes, chunk]);
      const end = bytes.indexOf(NEWLINE);
      if (end >= 0) {
        this.#ahead = bytes.subarray(end + 1);
        return bytes.subarray(0, end).toString("utf8");
      }
      if (bytes.length > LINE_BYTES_MAX)
        throw new UsageError(`an input line is longer than ${LINE_BYTES_MAX} bytes`);
    }
    return bytes.toString("utf8");
  }

  /** Throws as {@link inputOf} does. */
  async *[Symbol.asyncIterator](): AsyncGenerator<Uint8Array, void> {
    const ahead = this.#ahead;
    this.#ahead = Buffer.alloc(0);
    if (ahead.length > 0) yield ahead;
    this.#chunks ??= inputOf(this.#io);
    for (let next = await this.#chunks.next(); next.done !== true; next = await this.#chunks.next())
      yield next.value;
  }
}

/** The streams that a prompt uses. */
interface PromptIo {
  readonly io: Io;
  readonly input: SharedInput;
  readonly promptsOnStderr: boolean;
}

/** Prompts for a line with echo disabled, and trims it. */
export async function askPassword({ io, input, promptsOnStderr }: PromptIo, prompt: string): Promise<string> {
  const write = promptsOnStderr ? io.err : io.out;
  // Before the prompt, because input can follow it immediately.
  using _hidden = io.disableEcho?.();
  write(prompt);
  try {
    return (await input.line()).trim();
  } finally {
    write("\n");
  }
}

/** Prompts twice for a new password. If not interactive, reads the first word of stdin. Throws UsageError. */
export async function newPassword(
  promptIo: PromptIo,
  { user, interactive }: { readonly user: string; readonly interactive: boolean },
): Promise<string> {
  if (!interactive) {
    const [word = "", ...more] = (await promptIo.input.line()).trim().split(/\s+/);
    if (more.length > 0)
      promptIo.io.err("Warning: the password is truncated at the first whitespace, as in etcdctl\n");
    return word;
  }
  const password = await askPassword(promptIo, `Password of ${user}: `);
  if (password === "") throw new UsageError("empty password");
  const again = await askPassword(promptIo, `Type password of ${user} again for confirmation: `);
  if (again !== password) throw new UsageError("given passwords are different");
  return password;
}
