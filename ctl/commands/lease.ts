import type { Command } from "commander";
import { systemClock } from "../../base/async/clock.ts";
import { ClientError } from "../../store/client/client-error.ts";
import { parseLeaseId } from "../cli/flags.ts";
import type { Session } from "../cli/session.ts";
import { verbWithArguments } from "../cli/verbs.ts";
import { CommandFailed, UsageError } from "../errors.ts";
import { leaseHex } from "../format/format.ts";
import { parseCount } from "../format/go-text.ts";

/** `lease grant | revoke | timetolive | list | keep-alive` */
export function addLease(program: Command, session: Session): void {
  const lease = program.command("lease").description("Manage leases");
  addGrant(lease, session);
  addRevoke(lease, session);
  addTimeToLive(lease, session);
  addKeepAlive(lease, session);
  lease
    .command("list")
    .description("List the active leases")
    .action(async () => {
      const write = session.writer("leases");
      write(await (await session.client()).leases({ signal: session.signal }));
    });
}

function addGrant(lease: Command, session: Session): void {
  const command = verbWithArguments(lease, {
    name: "grant",
    description: "Create a lease with a time to live in seconds",
    takes: ["seconds"],
    usageMessage: "lease grant command needs TTL argument",
  });
  command.action(async (text: string) => {
    const ttlSeconds = (() => {
      try {
        return parseCount(text);
      } catch (error) {
        throw error instanceof UsageError ? new UsageError(`bad TTL (${error.message})`) : error;
      }
    })();
    const write = session.writer("grant");
    const client = await session.client();
    write(await withEtcdctlError("grant", () => client.leaseGrant(ttlSeconds, { signal: session.signal })));
  });
}

function addRevoke(lease: Command, session: Session): void {
  const command = verbWithArguments(lease, {
    name: "revoke",
    description: "Revoke a lease and delete its keys",
    takes: ["leaseID"],
    usageMessage: "lease revoke command needs 1 argument",
  });
  command.action(async (text: string) => {
    const id = parseLeaseId(text, "bad lease ID arg");
    const write = session.writer("revoke");
    const client = await session.client();
    write(id, await withEtcdctlError("revoke", () => client.leaseRevoke(id, { signal: session.signal })));
  });
}

function addTimeToLive(lease: Command, session: Session): void {
  const command = verbWithArguments(lease, {
    name: "timetolive",
    description: "Show the remaining time to live of a lease",
    takes: ["leaseID"],
    usageMessage: "lease timetolive command needs lease ID as argument",
  }).option("--keys", "also list the keys attached to the lease", false);
  command.action(async (text: string) => {
    const id = parseLeaseId(text, "bad lease ID arg");
    const { keys } = command.opts<{ readonly keys: boolean }>();
    const write = session.writer("timeToLive");
    const client = await session.client();
    write(await client.leaseTimeToLive(id, { keys, signal: session.signal }), { keys });
  });
}

function addKeepAlive(lease: Command, session: Session): void {
  const command = verbWithArguments(lease, {
    name: "keep-alive",
    description: "Keep renewing a lease until interrupted",
    takes: ["leaseID"],
    usageMessage: "lease keep-alive command needs lease ID as argument",
  }).option("--once", "renew the lease once and exit", false);
  command.action(async (text: string) => {
    const id = parseLeaseId(text, "bad lease ID arg");
    const { once } = command.opts<{ readonly once: boolean }>();
    await keepAlive(session, { id, once });
  });
}

/** Renews every TTL/3 until the lease is gone or the command is interrupted. */
async function keepAlive(
  session: Session,
  { id, once }: { readonly id: bigint; readonly once: boolean },
): Promise<void> {
  session.runsUntilStopped = !once;
  const write = session.writer("keepAlive");
  const client = await session.client();
  for (;;) {
    const renewed = await client.leaseKeepAlive(id, { signal: session.signal });
    if (renewed.ttlSeconds <= 0) break;
    write(renewed);
    if (once) return;
    await systemClock.sleep((renewed.ttlSeconds * 1000) / 3, { signal: session.signal });
  }
  if (once) throw new CommandFailed("etcdserver: requested lease not found");
  if (session.formatName === "simple") session.io.out(`lease ${leaseHex(id)} expired or revoked.\n`);
}

/** etcdctl wraps the server's error message for these two verbs. */
async function withEtcdctlError<Result>(
  verb: "grant" | "revoke",
  act: () => Promise<Result>,
): Promise<Result> {
  try {
    return await act();
  } catch (error) {
    if (!(error instanceof ClientError) || error.code === "Unreachable") throw error;
    throw new CommandFailed(`failed to ${verb} lease (${error.detail})`);
  }
}
