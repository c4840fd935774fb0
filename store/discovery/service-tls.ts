import { errorMessage } from "../../base/errors.ts";
import { readTlsFiles, type TlsFiles } from "../../base/net/tls-files.ts";
import type { DiscoveryService } from "../../conf/store/discovery.ts";
import { discoveryError } from "./errors.ts";

const FLAGS = { ca: "--discovery-cacert", cert: "--discovery-cert", key: "--discovery-key" };

/** Reads the TLS files for the discovery service. Throws CodedError EDISCOVERY, naming the flag. */
export function readServiceTls({ tlsPaths }: DiscoveryService): Promise<TlsFiles> {
  return readTlsFiles(tlsPaths, ({ name, path, cause }) =>
    discoveryError(`Cannot use ${FLAGS[name]} ${path}: ${errorMessage(cause)}`, cause),
  );
}
