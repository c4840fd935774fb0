import { Command } from "commander";
import { arrangeArguments } from "../cli/arguments.ts";
import { readLines } from "../cli/io.ts";
import type { Session } from "../cli/session.ts";
import { countOption } from "../count-option.ts";
import { CommandFailed, UsageError } from "../errors.ts";
import { splitWords } from "../txn-lines.ts";
import { followWatch, type WatchWanted } from "../watch-output.ts";

interface WatchFlags {
  readonly interactive: boolean;
  readonly prefix: boolean;
  readonly rev: number;
  readonly prevKv: boolean;
  readonly progressNotify: boolean;
}

const RANGE_AND_PREFIX = "`range_end` and `--prefix` are mutually exclusive";

/** `watch [options] [key] [range_end] [-- command arg …]`; `-i` reads the lines `watch …` and `progress` from standard input. */
export function addWatch(program: Command, session: Session): void {
  const command = describeWatch(program.command("watch"));
  command.action(async () => {
    const flags = command.opts<WatchFlags>();
    session.endsWhenStopped = true;
    if (flags.interactive) return watchLines(session);
    await followWatch(session, watchWanted(command.args, { flags, session, execArgs: session.execArgs }));
    throw new CommandFailed("watch is canceled by the server");
  });
}

function describeWatch(command: Command): Command {
  return command
    .description("Watches events stream on keys or prefixes")
    .argument("[key]")
    .argument("[range_end]")
    .option("-i, --interactive", "read what to watch from standard input", false)
    .option("--prefix", "keys that start with the key", false)
    .option("--rev <n>", "from this revision on", countOption, 0)
    .option("--prev-kv", "with what was there before", false)
    .option("--progress-notify", "tell now and then how far the store is", false);
}

/** Throws UsageError. The key may come from the environment, and then not from the arguments. */
function watchWanted(
  args: readonly string[],
  at: { readonly flags: WatchFlags; readonly session: Session; readonly execArgs: readonly string[] },
): WatchWanted {
  const { flags, session } = at;
  const { ETCDCTL_WATCH_KEY: envKey = "", ETCDCTL_WATCH_RANGE_END: envEnd = "" } = session.io.env;
  if (envKey === "" && envEnd !== "") {
    throw new UsageError(
      `ETCDCTL_WATCH_KEY is empty but got ETCDCTL_WATCH_RANGE_END=${JSON.stringify(envEnd)}`,
    );
  }
  if (envKey !== "" && args.length > 0) {
    throw new UsageError("bad number of arguments (found conflicting environment key)");
  }
  const [key, rangeEnd] = envKey === "" ? args : [envKey, envEnd === "" ? undefined : envEnd];
  if (key === undefined) throw new UsageError("bad number of arguments");
  if (rangeEnd !== undefined && flags.prefix) throw new UsageError(RANGE_AND_PREFIX);
  return {
    key,
    rangeEnd,
    prefix: flags.prefix,
    startRevision: flags.rev,
    prevKv: flags.prevKv,
    progressNotify: flags.progressNotify,
    execArgs: at.execArgs,
  };
}

/** Each line starts a watch beside those that run, or asks for their progress. It ends with the input, as etcdctl does. */
async function watchLines(session: Session): Promise<void> {
  // A password that is asked for comes before the first watch in the input.
  await session.client();
  const failed = Promise.withResolvers<never>();
  const progressRequests = new EventTarget();
  const read = async () => {
    for await (const line of readLines(session.input)) {
      if (splitWords(line)[0] === "progress") {
        progressRequests.dispatchEvent(new Event("request"));
        continue;
      }
      const wanted = await parseLine(session, line);
      if (wanted === undefined) continue;
      // The next line may ask for the progress of this watch.
      await new Promise<void>((onCreated) => {
        followWatch(session, wanted, { progressRequests, onCreated }).then(onCreated, failed.reject);
      });
    }
    throw new CommandFailed("error reading watch request line: EOF");
  };
  await Promise.race([read(), failed.promise]);
}

/** Undefined: not a watch, which was said on stderr. */
async function parseLine(session: Session, line: string): Promise<WatchWanted | undefined> {
  const refuse = (text: string): undefined => void session.io.err(`Invalid command${text}\n`);
  const [verb, ...rest] = splitWords(line);
  if (verb === undefined) return refuse(`: ${line} (watch and progress supported)`);
  if (verb !== "watch") return refuse(` ${line} (only support watch)`);
  if (rest.length === 0 && !session.io.env.ETCDCTL_WATCH_KEY)
    return refuse(` ${line} (command type or key is not provided)`);
  const command = describeWatch(
    new Command("watch").exitOverride().configureOutput({ writeErr: session.io.err }),
  );
  const { words, execArgs } = arrangeArguments(command, rest);
  await command.parseAsync(words, { from: "user" });
  const flags = command.opts<WatchFlags>();
  if (command.args.length === 2 && flags.prefix) return refuse(` ${line} (${RANGE_AND_PREFIX})`);
  return watchWanted(command.args, { flags, session, execArgs });
}
