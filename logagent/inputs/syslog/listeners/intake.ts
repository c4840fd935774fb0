import type { Clock } from "../../../../base/async/clock.ts";
import type { Logger } from "../../../../base/log/logger.ts";
import type { Problems } from "../../file/context/problems.ts";
import type { Arrival, Peer } from "../buffer/frame.ts";
import type { SyslogLoss } from "../losses.ts";

/**
 * - `little`: who has just been read waits.
 * - `none`: every connection waits. A datagram can't wait, and is still taken.
 * - `overflow`: datagrams are dropped.
 */
export type Room = "plenty" | "little" | "none" | "overflow";

/** What a listener hands its messages to. */
export interface Intake {
  readonly room: Room;
  readonly problems: Problems;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Copies `bytes`. It takes them whatever the room. */
  add(bytes: Buffer, arrival: Arrival): void;
  lose(loss: SyslogLoss): void;
}

export interface Listener {
  /** Opens the port, unless it is open. Rejects with Node's error, or with ListenError. */
  listen(): Promise<void>;
  /** The intake may have more room now. */
  resume(): void;
  /** Called about every `elapsedMs`. */
  tick(elapsedMs: number): Promise<void>;
  /** Closes the port, and reads what is on its way until the signal is aborted. */
  close(options: { readonly signal: AbortSignal }): Promise<void>;
}

/** A port for both families shows an address of IPv4 as one of IPv6. */
export function peerOf(address: string | undefined, port: number | undefined): Peer {
  return { address: (address ?? "").replace(/^::ffff:(?=\d+\.)/, ""), port: port ?? 0 };
}
