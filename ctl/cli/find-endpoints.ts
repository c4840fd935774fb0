import { untilAborted } from "../../base/async/abort.ts";
import { endpointList, type GlobalOptions } from "./global-options.ts";
import type { Io } from "./io.ts";

/** Resolves the SRV records of `--discovery-srv`. Falls back to `--endpoints` if they yield no usable endpoint. */
export async function findEndpoints(
  options: GlobalOptions,
  io: Pick<Io, "err" | "signal">,
): Promise<string[]> {
  const found = options.discoverySrv === "" ? [] : await discover(options, io);
  return found.length > 0 ? found : endpointList(options.endpoints);
}

async function discover(options: GlobalOptions, io: Pick<Io, "err" | "signal">): Promise<string[]> {
  const { clientEndpointsBySrv, systemResolveSrv: resolve } = await import("../../base/net/srv-records.ts");
  const query = { domain: options.discoverySrv, serviceName: options.discoverySrvName, resolve };
  const found = await untilAborted(clientEndpointsBySrv(query), io);
  const ignored = options.insecureDiscovery ? [] : found.filter((url) => url.startsWith("http://"));
  for (const url of ignored) io.err(`ignoring discovered insecure endpoint ${JSON.stringify(url)}\n`);
  return found.filter((url) => !ignored.includes(url));
}
