import { errorCode, errorMessage } from "../../../base/errors.ts";
import { hostPortText } from "../../../base/host-port.ts";
import type { SyslogAddress } from "../../../conf/syslog-address.ts";

/** Says why a port can't be opened, and what to do. */
export function listenProblem(address: SyslogAddress, error: unknown): string {
  const { protocol, host, port } = address;
  const start = `Cannot listen on ${protocol}://${hostPortText(address)}`;
  switch (errorCode(error)) {
    case "ETLS":
      return errorMessage(error);
    case "EADDRINUSE":
      return `${start}: the port is in use. Stop what "ss -lnp${protocol === "udp" ? "u" : "t"} sport = :${port}" shows, or choose another port`;
    case "EACCES":
    case "EPERM":
      return `${start}: the agent has no right to. Choose a port from 1024 on, or give the agent CAP_NET_BIND_SERVICE (docs/syslog.md)`;
    case "EADDRNOTAVAIL":
    case "EAFNOSUPPORT":
      return `${start}: this machine does not have the address ${host}. Choose one that it has, or 0.0.0.0`;
    default:
      return `${start}: ${errorMessage(error)}`;
  }
}
