import type { Abortable } from "../../base/async/abort.ts";
import type { Clock } from "../../base/async/clock.ts";
import type { Logger } from "../../base/log/logger.ts";
import type { Random } from "../../base/random.ts";
import type { BootstrapDeps } from "../membership/bootstrap.ts";
import type { Registration, Roster } from "./roster.ts";

export interface WaitDeps extends Abortable {
  readonly clock: Pick<Clock, "sleep">;
  readonly random: Random;
  readonly logger: Logger;
}

export type DiscoveryDeps = BootstrapDeps & WaitDeps;

/**
 * The key prefix in another store where a cluster's initial members register. Methods throw CodedError EDISCOVERY for
 * permanent failures, and EUNREACHABLE for transient ones.
 */
export interface Registry extends Disposable {
  /** For error messages. Contains no password. */
  readonly location: string;
  /** `position` is the response's revision (v3) or index (v2). */
  read(options: Abortable): Promise<Roster & { readonly position: number }>;
  /** Does nothing if the ID is already registered. */
  add(registration: Omit<Registration, "order">, options: Abortable): Promise<void>;
  /** Resolves when the registrations may have changed after `position`. */
  changed(position: number, options: Abortable): Promise<void>;
}
