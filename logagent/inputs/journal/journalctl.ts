import { spawn } from "node:child_process";
import { type Abortable, untilAborted } from "../../../base/async/abort.ts";
import { errorCode } from "../../../base/errors.ts";

/** How much of the end of stderr is kept for the error message. */
const STDERR_CHARACTERS_MAX = 1000;
/**
 * Since systemd 250, `--follow` shows only the current boot, even with a cursor. Some releases need `--merge` to show
 * all boots and some need `--boot=all`. All accept both together, but `--boot=all` exists only from this version on.
 */
const ALL_BOOTS_VERSION_MIN = 242;
const PATH_DEFAULT = "/usr/local/bin:/usr/bin:/bin";

export interface FollowOptions {
  /** Always explicit, because `--merge` would otherwise include the journals of other machines. */
  readonly directory: string;
  /** The first entry to output. Undefined starts at the head of the journal. */
  readonly cursor: string | undefined;
  /** Undefined selects all fields. */
  readonly fields: readonly string[] | undefined;
  /** Exit at the end of the journal instead of following it. */
  readonly isOnce: boolean;
}

/**
 * Streams the journal from the cursor in the export format, with backpressure. journalctl is killed when iteration
 * stops. Unless `isOnce` is set, it ends only by throwing: why journalctl exited, or the signal's reason.
 */
export async function* followJournal(following: FollowOptions, options: Abortable): AsyncGenerator<Buffer> {
  let printed = "";
  for await (const chunk of outputOf(["--version"], options)) printed ||= chunk.toString();
  yield* outputOf(followArguments(following, Number(/^systemd (\d+)/.exec(printed)?.[1])), options);
  if (!following.isOnce) throw new Error("journalctl exited unexpectedly");
}

/** Avoids `--after-cursor`: older releases skip the first entry found, even if the cursor's own entry is gone. */
function followArguments(
  { directory, cursor, fields, isOnce }: FollowOptions,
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

/** If the agent is killed, journalctl exits because its stdout is closed. */
async function* outputOf(args: readonly string[], { signal }: Abortable): AsyncGenerator<Buffer> {
  signal.throwIfAborted();
  // Don't inherit the environment: it holds passwords, and NOTIFY_SOCKET would let journalctl speak for the agent.
  const env = { PATH: process.env.PATH ?? PATH_DEFAULT, LC_ALL: "C" };
  const child = spawn("journalctl", args, { env, stdio: ["ignore", "pipe", "pipe"] });
  let stderr = "";
  const ended = new Promise<string | undefined>((resolve) => {
    child.on("error", (error) =>
      resolve(
        errorCode(error) === "ENOENT"
          ? `was not found in ${env.PATH}. Install systemd, which provides it`
          : `cannot be started: ${error.message}`,
      ),
    );
    child.on("close", (code, killedBy) => {
      const how = killedBy === null ? `exited with code ${code}` : `was killed by ${killedBy}`;
      resolve(code === 0 ? undefined : [how, stderr.trim().split("\n").at(-1)].filter(Boolean).join(": "));
    });
  });
  // A process in uninterruptible sleep survives SIGKILL, so don't wait for it.
  const end = () => {
    child.kill("SIGKILL");
    child.stdout?.destroy();
    child.stderr?.destroy();
    child.unref();
  };
  signal.addEventListener("abort", end);
  try {
    // The streams are missing if spawn ran out of file descriptors.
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
