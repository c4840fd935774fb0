import { sleepUnlessAborted } from "../../base/async/clock.ts";
import { refusal, untilReached } from "./errors.ts";
import { nextStep, type Registration } from "./roster.ts";
import type { Registry, WaitPorts } from "./types.ts";

/** After this time a waiting member reads the registry again. A firewall may have dropped its silent connection. */
export const WAIT_MS_MAX = 30_000;
/** Between two reads. A service that ends each wait at once must not be asked without a pause. */
const PAUSE_MS = 100;

export interface Meeting {
  /** A text as in --initial-cluster. */
  readonly initialCluster: string;
  /** All members had registered before this process asked, this one too. So the cluster may have run already. */
  readonly wasOver: boolean;
}

/** Registers a member, and waits until all have. Throws CodedError EDISCOVERY, and the signal's reason. */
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
