import { errorCode, errorMessage } from "../../../../base/errors.ts";
import { hostPortText } from "../../../../base/net/address.ts";
import type { SyslogAddress } from "../../../../conf/collect/inputs/syslog.ts";
import { type Problem, problem } from "../../../../conf/diagnostics/problems.ts";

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
      return `the port is in use. Stop what "ss -lnp${protocol === "udp" ? "u" : "t"} sport = :${port}" shows, or choose another port`;
    case "EACCES":
    case "EPERM":
      return `the agent has no right to. Choose a port from 1024 on, or give the agent CAP_NET_BIND_SERVICE (docs/syslog.md)`;
    case "EADDRNOTAVAIL":
    case "EAFNOSUPPORT":
      return `this machine does not have the address ${host}. Choose one that it has, or 0.0.0.0`;
    default:
      return errorMessage(error);
  }
}
