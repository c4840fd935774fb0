import type { Command } from "commander";
import type { PutOptions } from "../../store/client/types.ts";
import { parseLeaseId } from "../cli/flags.ts";
import { readAll } from "../cli/io.ts";
import type { Session } from "../cli/session.ts";
import { UsageError } from "../errors.ts";
import { guardConfig, guardKey } from "../fleet/guards/guard-put.ts";

interface PutFlags {
  readonly lease: string;
  readonly prevKv: boolean;
  readonly ignoreValue: boolean;
  readonly ignoreLease: boolean;
}

const USAGE = "put command needs 1 argument and input from stdin or 2 arguments";

/** `put [options] <key> [value]`. Reads the value from stdin if it's omitted. */
export function addPut(program: Command, session: Session): void {
  const command = describePut(program.command("put")).option(
    "--force",
    "write even if the agent would reject the collect config, or if no agent reads the key",
    false,
  );
  command.action(async (key: string | undefined, value: string | undefined) => {
    const flags = command.opts<PutFlags & { readonly force: boolean }>();
    const request = putRequest([key, value], flags);
    const bytes = request.value ?? (await valueFromInput(session));
    const write = session.writer("put");
    const client = await session.client();
    if (!flags.ignoreValue && !flags.force) {
      await guardKey({ session, client }, request.key);
      await guardConfig({ session, client }, { key: request.key, value: bytes });
    }
    write(await client.put(request.key, bytes, { ...request.options, signal: session.signal }));
  });
}

/** Declares the arguments and flags of `put`. Shared with `txn`. */
export function describePut(command: Command): Command {
  return command
    .description("Set the value of a key")
    .argument("[key]")
    .argument("[value]", "read from standard input if omitted")
    .option("--lease <id>", "attach the key to this lease (hexadecimal ID)", "0")
    .option("--prev-kv", "print the previous key and value", false)
    .option("--ignore-value", "keep the key's current value", false)
    .option("--ignore-lease", "keep the key's current lease", false);
}

/** Throws UsageError. An undefined `value` must be read from stdin. */
export function putRequest(
  [key, value]: readonly (string | undefined)[],
  flags: PutFlags,
): {
  readonly key: string;
  readonly value: Buffer | undefined;
  readonly options: PutOptions;
} {
  if (key === undefined) throw new UsageError(USAGE);
  if (flags.ignoreValue && value !== undefined) {
    throw new UsageError("put command needs only 1 argument when 'ignore-value' is set");
  }
  const lease = parseLeaseId(flags.lease, "bad lease ID");
  const { prevKv, ignoreValue, ignoreLease } = flags;
  return {
    key,
    value: flags.ignoreValue ? Buffer.alloc(0) : value === undefined ? undefined : Buffer.from(value, "utf8"),
    options: { lease, prevKv, ignoreValue, ignoreLease },
  };
}

async function valueFromInput(session: Session): Promise<Buffer> {
  const bytes = await readAll(session.input);
  if (bytes.length === 0) throw new UsageError(USAGE);
  return bytes;
}
