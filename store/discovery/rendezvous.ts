import { sleepUnlessAborted } from "../../base/async/clock.ts";
import { refusal, untilReached } from "./errors.ts";
import { nextStep, type Registration } from "./roster.ts";
import type { Registry, WaitPorts } from "./types.ts";

/** A waiting member rereads the registry after this long, in case a firewall dropped its idle connection. */
export const WAIT_MS_MAX = 30_000;
/** Delay between reads, to avoid a busy loop if the service ends each long poll immediately. */
const PAUSE_MS = 100;

export interface Meeting {
  /** In the format of --initial-cluster. */
  readonly initialCluster: string;
  /** All members, including this one, had registered before this process started. The cluster may have run already. */
  readonly wasOver: boolean;
}

/** Registers this member and waits for the others. Throws CodedError EDISCOVERY, or the signal's reason. */
export async function meet(
  registry: Registry,
  own: Omit<Registration, "order">,
  ports: WaitPorts,
): Promise<Meeting> {
  const { clock, logger } = ports;
  let wasOver = true;
  let reportedFound = 0;

  const round = async (): Promise<Meeting | undefined> => {
    const roster = await registry.read(ports);
    const step = nextStep(roster, own);
    wasOver &&= step.kind === "begin";
    switch (step.kind) {
      case "refuse":
        throw refusal(`Cannot join the cluster at ${registry.place}: ${step.reason}`);
      case "begin":
        return { initialCluster: step.initialCluster, wasOver };
      case "register":
        await registry.add(own, ports);
        return undefined;
      case "wait": {
        const { found, size } = step;
        if (found !== reportedFound)
          logger.info({ found, size }, "waiting for the other members to register");
        reportedFound = found;
        await waitForChange(registry, roster.position, ports);
        return undefined;
      }
      default:
        return step satisfies never;
    }
  };

  for (;;) {
    const meeting = await untilReached(round, ports);
    if (meeting !== undefined) return meeting;
    await clock.sleep(PAUSE_MS, ports);
  }
}

async function waitForChange(registry: Registry, position: number, ports: WaitPorts): Promise<void> {
  const ended = new AbortController();
  const signal = AbortSignal.any([ports.signal, ended.signal]);
  try {
    await Promise.race([
      registry.changed(position, { signal }),
      sleepUnlessAborted(ports.clock, WAIT_MS_MAX, { signal }),
    ]);
  } finally {
    ended.abort();
  }
}
