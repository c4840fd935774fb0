import { spawn } from "node:child_process";
import { type Abortable, untilAborted } from "../../../base/async/abort.ts";
import { errorCode } from "../../../base/errors.ts";

/** So much of the end of its stderr is kept, for a message. */
const STDERR_CHARACTERS_MAX = 1000;
/**
 * From 250 on `--follow` shows only the current boot, even with a cursor. Some releases need `--merge` to show all, some `--boot=all`,
 * and all take the two together. The second is known from this version on.
 */
const ALL_BOOTS_VERSION_MIN = 242;
const PATH_DEFAULT = "/usr/local/bin:/usr/bin:/bin";

export interface Following {
  /** Always named: without it `--merge` would add the journals of other machines. */
  readonly directory: string;
  /** The entry to begin with. Undefined: the first one. */
  readonly cursor: string | undefined;
  /** Undefined: all. */
  readonly fields: readonly string[] | undefined;
  /** It ends at the last entry that is there. */
  readonly isOnce: boolean;
}

/**
 * All entries from the cursor on, in the export format, and then those that are written. journalctl is read only as fast as the chunks
 * are taken, and is killed when they no longer are. Without `isOnce` it ends only by throwing: why journalctl ended, or the signal's reason.
 */
export async function* followJournal(following: Following, options: Abortable): AsyncGenerator<Buffer> {
  let printed = "";
  for await (const chunk of outputOf(["--version"], options)) printed ||= chunk.toString();
  yield* outputOf(followArguments(following, Number(/^systemd (\d+)/.exec(printed)?.[1])), options);
  if (!following.isOnce) throw new Error("journalctl has ended by itself");
}

/** Not `--after-cursor`: in older releases it skips the first entry that it finds, even if the cursor's own entry is gone. */
function followArguments(
  { directory, cursor, fields, isOnce }: Following,
  version: number,
): readonly string[] {
  return [
    ...(isOnce ? [] : ["--follow", "--no-tail"]),
    ...["--merge", "--all", "--quiet", "--no-pager", "--output=export"],
    ...(version < ALL_BOOTS_VERSION_MIN ? [] : ["--boot=all"]),
    `--directory=${directory}`,
    ...(cursor === undefined ? [] : [`--cursor=${cursor}`]),
    ...(fields === undefined ? [] : [`--output-fields=${fields.join()}`]),
  ];
}

/** If the agent is killed, journalctl sees that nobody reads its output, and ends. */
async function* outputOf(args: readonly string[], { signal }: Abortable): AsyncGenerator<Buffer> {
  signal.throwIfAborted();
  // The agent's environment has its passwords, and the socket on which systemd would take journalctl for the agent.
  const env = { PATH: process.env.PATH ?? PATH_DEFAULT, LC_ALL: "C" };
  const child = spawn("journalctl", args, { env, stdio: ["ignore", "pipe", "pipe"] });
  let stderr = "";
  const ended = new Promise<string | undefined>((resolve) => {
    child.on("error", (error) =>
      resolve(
        errorCode(error) === "ENOENT"
          ? `is not in ${env.PATH}. Install systemd, which has it`
          : `cannot start: ${error.message}`,
      ),
    );
    child.on("close", (code, killedBy) => {
      const how = killedBy === null ? `ended with code ${code}` : `was ended by ${killedBy}`;
      resolve(code === 0 ? undefined : [how, stderr.trim().split("\n").at(-1)].filter(Boolean).join(": "));
    });
  });
  // A process that hangs in the kernel does not end when it is killed, so nothing waits for it then.
  const end = () => {
    child.kill("SIGKILL");
    child.stdout?.destroy();
    child.stderr?.destroy();
    child.unref();
  };
  signal.addEventListener("abort", end);
  try {
    // Without free descriptors there are no streams.
    child.stderr?.on("data", (bytes: Buffer) => {
      stderr = (stderr + bytes.toString()).slice(-STDERR_CHARACTERS_MAX);
    });
    yield* child.stdout ?? [];
    const failure = await untilAborted(ended, { signal });
    if (failure !== undefined) throw new Error(`journalctl ${failure}`);
  } catch (error) {
    throw signal.aborted ? signal.reason : error;
  } finally {
    signal.removeEventListener("abort", end);
    end();
  }
}
