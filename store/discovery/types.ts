import type { Abortable } from "../../base/async/abort.ts";
import type { Clock } from "../../base/async/clock.ts";
import type { Logger } from "../../base/log/logger.ts";
import type { Random } from "../../base/random.ts";
import type { BootstrapPorts } from "../membership/bootstrap-plan.ts";
import type { Registration, Roster } from "./roster.ts";

/** What waiting needs. */
export interface WaitPorts extends Abortable {
  readonly clock: Pick<Clock, "sleep">;
  readonly random: Random;
  readonly logger: Logger;
}

export type DiscoveryPorts = BootstrapPorts & WaitPorts;

/**
 * The place in another store at which the first members of one cluster register. Its calls throw CodedError EDISCOVERY if
 * asking again cannot help, and EUNREACHABLE if it can.
 */
export interface Registry extends Disposable {
  /** For messages. It has no password. */
  readonly place: string;
  /** `position` is the revision or index of the answer. */
  read(options: Abortable): Promise<Roster & { readonly position: number }>;
  /** Does nothing if the id is there already. */
  add(registration: Omit<Registration, "order">, options: Abortable): Promise<void>;
  /** Resolves when the registrations may have changed after `position`. */
  changed(position: number, options: Abortable): Promise<void>;
}
