import type { Command } from "commander";
import { countOption } from "../cli/flags.ts";
import type { Session } from "../cli/session.ts";
import {
  type Acquired,
  DEFAULT_TTL_SECONDS,
  holdUntilStopped,
  withAcquired,
} from "../concurrency/acquire.ts";
import { runCommand } from "../concurrency/run-command.ts";
import { UsageError } from "../errors.ts";

const TTL_SECONDS = 10;
const EXPIRED = "session expired";

/** `lock [--ttl n] <name> [command arg …]` */
export function addLock(program: Command, session: Session): void {
  const command = program
    .command("lock")
    .description("Acquire a lock, and hold it until interrupted or while a command runs")
    .argument("[lockname]")
    .argument("[command...]", "command to run while the lock is held; put -- before it if it has flags")
    .option(
      "--ttl <seconds>",
      "seconds until the lock is released if this process dies",
      countOption,
      TTL_SECONDS,
    );
  command.action(async (name: string | undefined, words: readonly string[]) => {
    if (name === undefined)
      throw new UsageError("lock takes a lock name argument and an optional command to execute");
    const { ttl } = command.opts<{ readonly ttl: number }>();
    const ttlSeconds = ttl > 0 ? ttl : DEFAULT_TTL_SECONDS;
    const candidate = { name, value: "", ttlSeconds, whenLost: "mutex: session is expired" };
    if (words.length > 0)
      return withAcquired(session, candidate, (turn) => runWhileHeld(session, turn, words));
    const write = session.writer("get");
    await withAcquired(session, candidate, (turn) => {
      write(turn.own, { valueOnly: false });
      return holdUntilStopped(session, turn, EXPIRED);
    });
  });
}

/** Keeps waiting after a signal to logctl, because the lock must outlast the command. */
async function runWhileHeld(
  session: Session,
  { own, lost }: Acquired,
  words: readonly string[],
): Promise<void> {
  const env = {
    ...session.io.env,
    ETCD_LOCK_KEY: own.kvs[0]?.key.toString(),
    ETCD_LOCK_REV: String(own.header.revision),
  };
  const ended = await runCommand(words, { env, stop: lost });
  const failure = lost.aborted ? { exitCode: 1, message: EXPIRED } : ended;
  if (failure === undefined) return;
  session.io.err(`Error: ${failure.message}\n`);
  session.exitCode = failure.exitCode;
}
