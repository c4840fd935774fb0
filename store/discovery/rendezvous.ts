import { sleepUnlessAborted } from "../../base/async/clock.ts";
import { discoveryError, retryUntilReachable } from "./errors.ts";
import { nextStep, type Registration } from "./roster.ts";
import type { Registry, WaitDeps } from "./types.ts";

/** A waiting member rereads the registry after this long, in case a firewall dropped its idle connection. */
export const WAIT_MS_MAX = 30_000;
/** Delay between reads, to avoid a busy loop if the service ends each long poll immediately. */
const PAUSE_MS = 100;

export interface Rendezvous {
  /** In the format of --initial-cluster. */
  readonly initialCluster: string;
  /** All members, including this one, had registered before this process started. The cluster may have run already. */
  readonly wasComplete: boolean;
}

/** Registers this member and waits for the others. Throws CodedError EDISCOVERY, or the signal's reason. */
export async function rendezvous(
  registry: Registry,
  own: Omit<Registration, "order">,
  deps: WaitDeps,
): Promise<Rendezvous> {
  const { clock, logger } = deps;
  let wasComplete = true;
  let reportedFound = 0;

  const round = async (): Promise<Rendezvous | undefined> => {
    const roster = await registry.read(deps);
    const step = nextStep(roster, own);
    wasComplete &&= step.kind === "begin";
    switch (step.kind) {
      case "refuse":
        throw discoveryError(`Cannot join the cluster at ${registry.location}: ${step.reason}`);
      case "begin":
        return { initialCluster: step.initialCluster, wasComplete };
      case "register":
        await registry.add(own, deps);
        return undefined;
      case "wait": {
        const { found, size } = step;
        if (found !== reportedFound)
          logger.info({ found, size }, "waiting for the other members to register");
        reportedFound = found;
        await waitForChange(registry, roster.position, deps);
        return undefined;
      }
      default:
        return step satisfies never;
    }
  };

  for (;;) {
    const result = await retryUntilReachable(round, deps);
    if (result !== undefined) return result;
    await clock.sleep(PAUSE_MS, deps);
  }
}

async function waitForChange(registry: Registry, position: number, deps: WaitDeps): Promise<void> {
  const ended = new AbortController();
  const signal = AbortSignal.any([deps.signal, ended.signal]);
  try {
    await Promise.race([
      registry.changed(position, { signal }),
      sleepUnlessAborted(deps.clock, WAIT_MS_MAX, { signal }),
    ]);
  } finally {
    ended.abort();
  }
}
