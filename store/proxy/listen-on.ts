import { type HostPort, hostPortText } from "../../base/host-port.ts";
import type { ProxyAddress } from "../../conf/proxy-settings.ts";
import { type ClientPorts, listenError } from "../server/client-ports.ts";
import type { TlsAcceptor } from "../tls/port.ts";

/** Resolves with the address that was bound. Throws CodedError ELISTEN, which names the flag. */
export async function listenOn(
  server: Pick<ClientPorts, "listen">,
  address: ProxyAddress,
  tls?: TlsAcceptor,
): Promise<HostPort> {
  try {
    return { host: address.host, port: await server.listen(hostPortText(address), tls) };
  } catch (error) {
    throw listenError(address, error);
  }
}
