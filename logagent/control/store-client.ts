import { CodedError, errorMessage } from "../../base/errors.ts";
import { readTlsFiles, type TlsFileProblem, withGrpcAuthorities } from "../../base/net/tls-files.ts";
import type { AgentConfig } from "../../conf/agent/config.ts";
import { StoreClient } from "../../store/client/client.ts";
import type { ConnectionState } from "../../store/client/types.ts";

/** The renewals of the lease find a dead connection. Frequent pings beside them would cost the store as much again. */
const PING_MS = 600_000;

/**
 * The store's client as the agent's config wants it; connects to nothing yet. Its PEM files are read for each connection: one that
 * cannot be used counts as a store that cannot be reached, until it is mended.
 */
export function openStoreClient(
  store: AgentConfig["store"],
  onConnectionState: (state: ConnectionState) => void,
): StoreClient {
  return StoreClient.create({
    endpoints: store.endpoints,
    tls: () => readTlsFiles(withGrpcAuthorities(store.tls), unusable),
    ...(store.username !== "" && { credentials: { user: store.username, password: store.password } }),
    limits: { keepAliveTimeMs: PING_MS },
    onConnectionState,
  });
}

function unusable({ name, path, cause }: TlsFileProblem): CodedError {
  return new CodedError("EBADCONFIG", `Cannot read store.tls.${name} ${path}: ${errorMessage(cause)}`, {
    cause,
  });
}
