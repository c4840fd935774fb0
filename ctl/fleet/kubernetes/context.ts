import { once } from "node:events";
import type { Server } from "node:http";
import { backoffMs } from "../../../base/async/backoff.ts";
import { type Clock, sleepUnlessAborted } from "../../../base/async/clock.ts";
import type { Wakeable } from "../../../base/async/wakeable.ts";
import { errorMessage } from "../../../base/errors.ts";
import { InvariantError } from "../../../base/invariant.ts";
import type { Logger } from "../../../base/log/logger.ts";
import { type HostPort, hostPortText } from "../../../base/net/address.ts";
import { listenOn, whyNotListening } from "../../../base/net/listen.ts";
import type { Random } from "../../../base/random.ts";
import type { StoreClient } from "../../../store/client/client.ts";
import { CommandFailed } from "../../errors.ts";

const RETRY = { baseMs: 500, maxMs: 10_000 } as const;

/** What all parts of the controller share. */
export interface ControllerContext {
  readonly client: StoreClient;
  readonly clock: Clock;
  readonly random: Random;
  readonly log: Logger;
  readonly signal: AbortSignal;
}

export interface Job {
  /** For the log and `/readyz`: "write the collect config". */
  readonly action: string;
  readonly run: () => Promise<void>;
  /** The pause after a success, read after each run. Without it, the job ends with its first success. */
  readonly everyMs?: number;
  /** Ends that pause early. */
  readonly wakeable?: Wakeable;
  /** Called after each run, with undefined after a success. */
  readonly onResult?: (failure: string | undefined) => void;
}

/** Runs a job, and retries it with backoff. Each new reason for a failure is logged once. Rejects only on a bug. */
export async function runJob(job: Job, { clock, random, log, signal }: ControllerContext): Promise<void> {
  const { action, wakeable } = job;
  let logged: string | undefined;
  for (let failures = 0; !signal.aborted;) {
    const reason = await job.run().then(
      () => undefined,
      (error: unknown) => {
        if (error instanceof InvariantError) throw error;
        return errorMessage(error);
      },
    );
    if (signal.aborted) return;
    job.onResult?.(reason);
    if (reason !== undefined && reason !== logged) log.warn({ action, reason }, "action failed, retrying");
    logged = reason;
    failures = reason === undefined ? 0 : failures + 1;
    const { everyMs } = job;
    if (failures > 0) await sleepUnlessAborted(clock, backoffMs(failures - 1, RETRY, random), { signal });
    else if (everyMs === undefined) return;
    else await (wakeable?.pause(everyMs, signal) ?? sleepUnlessAborted(clock, everyMs, { signal }));
  }
}

/** Listens until the signal aborts. Throws CommandFailed if the address cannot be used. */
export async function serve(
  server: Server,
  { name, address }: { readonly name: string; readonly address: HostPort },
  { log, signal }: ControllerContext,
): Promise<void> {
  const port = await listenOn(server, address).catch((error: unknown) => {
    throw new CommandFailed(`cannot listen on ${hostPortText(address)}: ${whyNotListening(error, address)}`);
  });
  server.on("error", (error) =>
    log.warn({ server: name, reason: error.message }, "cannot accept a connection"),
  );
  log.info({ server: name, address: hostPortText({ ...address, port }) }, "listening");
  if (!signal.aborted) await once(signal, "abort");
  server.close();
  server.closeAllConnections();
}
