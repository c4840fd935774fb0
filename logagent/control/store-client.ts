import { EventEmitter } from "node:events";
import { CodedError, errorMessage, fileProblem } from "../../base/errors.ts";
import { readPasswordFile } from "../../base/fs/password-file.ts";
import { readTlsFiles, type TlsFileProblem, withGrpcDefaultCa } from "../../base/net/tls-files.ts";
import type { AgentConfig } from "../../conf/agent/config.ts";
import type { LoginSource } from "../../store/client/auth-token.ts";
import { StoreClient } from "../../store/client/client.ts";
import type { ConnectionState } from "../../store/client/types.ts";
import type { StoreLogin } from "./login/store-login.ts";

/** Lease renewals already detect a dead connection. Frequent pings would double the load on the store. */
const PING_MS = 600_000;

export type ConnectionEvents = EventEmitter<{ state: [ConnectionState] }>;

export interface AgentStore extends Disposable {
  readonly store: StoreClient;
  readonly connection: ConnectionEvents;
  /** Undefined without `store.login`, whose code is then not loaded. */
  readonly login: StoreLogin | undefined;
}

/** Reads the saved login, and does not connect. */
export async function openStore(
  deps: Parameters<typeof StoreLogin.open>[0] & { readonly config: AgentConfig },
): Promise<AgentStore> {
  const options = deps.config.store;
  const loginModule = options.login.url === undefined ? undefined : await import("./login/store-login.ts");
  const login = await loginModule?.StoreLogin.open(deps);
  const connection: ConnectionEvents = new EventEmitter();
  const store = openStoreClient(options, (state) => connection.emit("state", state), login);
  return { store, connection, login, [Symbol.dispose]: () => store[Symbol.dispose]() };
}

/**
 * Creates the store client without connecting. The PEM files are read for each connection, and an unusable one counts
 * as an unreachable store until it is fixed.
 */
export function openStoreClient(
  store: AgentConfig["store"],
  onConnectionState: (state: ConnectionState) => void,
  loginSource?: LoginSource,
): StoreClient {
  return StoreClient.create({
    endpoints: store.endpoints,
    tls: () => readTlsFiles(withGrpcDefaultCa(store.tls), unusable),
    ...(store.username !== "" && { credentials: storeCredentials(store) }),
    loginSource,
    limits: { keepAliveTimeMs: PING_MS },
    onConnectionState,
  });
}

/** The client reads `password` for each authentication. It throws CodedError "EBADCONFIG" for an unusable file. */
export function storeCredentials({ username, password, passwordFile }: AgentConfig["store"]): {
  readonly user: string;
  readonly password: string;
} {
  return {
    user: username,
    get password() {
      try {
        return passwordFile === undefined ? password : readPasswordFile(passwordFile);
      } catch (cause) {
        throw new CodedError(
          "EBADCONFIG",
          `Cannot read store.passwordFile ${passwordFile}: ${fileProblem(cause)}`,
          { cause },
        );
      }
    },
  };
}

function unusable({ name, path, cause }: TlsFileProblem): CodedError {
  return new CodedError("EBADCONFIG", `Cannot read store.tls.${name} ${path}: ${errorMessage(cause)}`, {
    cause,
  });
}
