import { once } from "node:events";
import { systemClock } from "../../base/async/clock.ts";
import type { RangeResult } from "../../store/client/types.ts";
import type { Session } from "../cli/session.ts";
import { CommandFailed, printedError } from "../errors.ts";
import { LeaseSession } from "./lease-session.ts";
import { acquire } from "./queue.ts";

/** The default session TTL of etcd's clients. */
export const DEFAULT_TTL_SECONDS = 60;

export interface Candidate {
  readonly name: string;
  readonly value: string;
  readonly ttlSeconds: number;
  /** The error message if the lease is lost while waiting. */
  readonly whenLost: string;
}

export interface Acquired {
  /** Our key, as read on acquisition. */
  readonly own: RangeResult;
  /** Aborted when the lease is lost, so that someone else may be the owner. */
  readonly lost: AbortSignal;
}

/** Acquires a lock or wins an election, runs `act`, and always releases afterwards. */
export async function withAcquired(
  session: Session,
  candidate: Candidate,
  act: (acquired: Acquired) => Promise<void>,
): Promise<void> {
  const { name, value, ttlSeconds } = candidate;
  const client = await session.client();
  const lease = await LeaseSession.grant(
    { client, clock: systemClock },
    { ttlSeconds, signal: session.signal },
  );
  const { lost } = lease;
  try {
    const signal = AbortSignal.any([session.signal, lost]);
    const own = await acquire({ client, name }, { lease: lease.id, value, signal }).catch((error) => {
      if (!signal.aborted) throw error;
    });
    if (own === undefined && session.signal.aborted) {
      session.io.err("Error: context canceled\n");
      session.exitCode = 1;
      return;
    }
    if (own === undefined || own.kvs.length === 0 || lost.aborted)
      throw new CommandFailed(candidate.whenLost);
    await act({ own, lost });
  } finally {
    await lease.release().catch((error) => {
      session.io.err(
        `Error: cannot release ${name}; it will be released when its lease expires: ${printedError(error)}\n`,
      );
      session.exitCode ||= 1;
    });
  }
}

/** Resolves when the command is interrupted. Throws CommandFailed with `whenLost` if the lease is lost first. */
export async function holdUntilStopped(
  session: Session,
  { lost }: Acquired,
  whenLost: string,
): Promise<void> {
  const either = AbortSignal.any([session.signal, lost]);
  if (!either.aborted) await once(either, "abort");
  if (!session.signal.aborted) throw new CommandFailed(whenLost);
}
