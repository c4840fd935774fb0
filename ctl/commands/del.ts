import type { Command } from "commander";
import { systemClock } from "../../base/async/clock.ts";
import type { DeleteOptions } from "../../store/client/types.ts";
import type { Session } from "../cli/session.ts";
import { UsageError } from "../errors.ts";
import { suggestNearMiss } from "../fleet/guards/near-miss.ts";
import { checkRange } from "./get.ts";

interface DelFlags {
  readonly prefix: boolean;
  readonly fromKey: boolean;
  readonly prevKv: boolean;
  readonly range: boolean;
}

const USAGE = "del command needs one argument as key and an optional argument as range_end";
/** Gives the user time to cancel a range delete. */
const RANGE_DELETE_DELAY_MS = 2_000;

/** `del [options] <key> [range_end]` */
export function addDel(program: Command, session: Session): void {
  const command = describeDel(program.command("del")).allowExcessArguments();
  command.action(async (key: string | undefined, rangeEnd: string | undefined) => {
    if (command.args.length > 2) throw new UsageError(USAGE);
    const flags = command.opts<DelFlags>();
    const request = delRequest([key, rangeEnd], flags);
    const write = session.writer("del");
    if (rangeEnd !== undefined && !flags.range) {
      session.io.err(
        `Warning: Keys between ${JSON.stringify(key)} and ${JSON.stringify(rangeEnd)} will be deleted. Please interrupt ` +
          "the command within next 2 seconds to cancel. You can provide `--range` flag to avoid the delay.\n",
      );
      await systemClock.sleep(RANGE_DELETE_DELAY_MS, { signal: session.signal });
    }
    const client = await session.client();
    const result = await client.delete(request.key, { ...request.options, signal: session.signal });
    write(result);
    if (result.deleted === 0) suggestNearMiss(session, request);
  });
}

/** Declares the arguments and flags of `del`. Shared with `txn`. */
export function describeDel(command: Command): Command {
  return command
    .description("Delete a key, or the keys in the range [key, range_end)")
    .argument("[key]")
    .argument("[range_end]")
    .option("--prefix", "delete all keys that have <key> as a prefix", false)
    .option("--from-key", "delete <key> and all keys after it in byte order", false)
    .option("--prev-kv", "print the deleted keys and values", false)
    .option("--range", "confirm that you mean to delete a range of keys, and skip the 2-second delay", false);
}

/** Throws UsageError for a missing key or conflicting options. */
export function delRequest(
  [key, rangeEnd]: readonly (string | undefined)[],
  flags: DelFlags,
): { readonly key: string; readonly options: DeleteOptions } {
  if (key === undefined) throw new UsageError(USAGE);
  checkRange(flags, rangeEnd);
  const { prefix, fromKey, prevKv } = flags;
  return { key, options: { prefix, fromKey, prevKv, ...(rangeEnd === undefined ? {} : { rangeEnd }) } };
}
