import type { Clock } from "../../../../base/async/clock.ts";
import { errorCode, errorMessage } from "../../../../base/errors.ts";
import type { Logger } from "../../../../base/log/logger.ts";
import { hostPortText } from "../../../../base/net/address.ts";
import type { SyslogAddress } from "../../../../conf/collect/inputs/syslog.ts";
import { type Problem, problem } from "../../../../conf/diagnostics/problems.ts";
import type { Arrival, Peer } from "../../../pipeline/messages/syslog/message-splitter.ts";
import type { Problems } from "../../shared/problems.ts";
import type { SyslogLoss } from "../losses.ts";

/**
 * The backpressure level of a port.
 * - `little`: a connection is paused after each read.
 * - `none`: all connections are paused. Datagrams can't wait, and are still accepted.
 * - `overflow`: datagrams are dropped.
 */
export type Headroom = "plenty" | "little" | "none" | "overflow";

/** Receives the messages of a listener. */
export interface Intake {
  readonly headroom: Headroom;
  readonly problems: Problems;
  readonly clock: Clock;
  readonly logger: Logger;
  /** Copies `bytes`. Accepts them regardless of the headroom. */
  add(bytes: Buffer, arrival: Arrival): void;
  reportLoss(loss: SyslogLoss): void;
}

export interface Listener {
  /** Opens the port if it isn't open. Rejects with a system error or ListenError. */
  listen(): Promise<void>;
  /** Called when the intake may have more headroom. */
  resume(): void;
  /** Called about every `elapsedMs`. */
  tick(elapsedMs: number): Promise<void>;
  /** Closes the port, and reads in-flight data until the signal is aborted. */
  close(options: { readonly signal: AbortSignal }): Promise<void>;
}

/** Unwraps the IPv4-mapped addresses that a dual-stack socket reports (RFC 4291 §2.5.5.2). */
export function peerOf(address: string | undefined, port: number | undefined): Peer {
  return { address: (address ?? "").replace(/^::ffff:(?=\d+\.)/, ""), port: port ?? 0 };
}

/** A listener cannot open its port, for a reason other than a failed system call. */
export class ListenError extends Error {
  readonly problem: Problem;

  constructor(cause: Problem) {
    super(cause.message);
    this.problem = cause;
  }
}

/** Explains why a port can't be opened. */
export function listenProblem(address: SyslogAddress, error: unknown): Problem {
  if (error instanceof ListenError) return error.problem;
  return problem("syslog-listen-failed", {
    address: `${address.protocol}://${hostPortText(address)}`,
    errno: errorCode(error),
    reason: reasonOf(address, error),
  });
}

function reasonOf({ protocol, host, port }: SyslogAddress, error: unknown): string {
  switch (errorCode(error)) {
    case "EADDRINUSE":
      return `the port is in use. Choose another port, or stop the program that "ss -lnp${protocol === "udp" ? "u" : "t"} sport = :${port}" shows`;
    case "EACCES":
    case "EPERM":
      return `permission denied. Use port 1024 or higher, or give the agent CAP_NET_BIND_SERVICE (docs/guides/journal-and-syslog.md#syslog)`;
    case "EADDRNOTAVAIL":
    case "EAFNOSUPPORT":
      return `${host} is not an address of this host. Use one of its addresses, or 0.0.0.0`;
    default:
      return `${errorMessage(error)}. Check the entry's listen address`;
  }
}
