import type { Abortable } from "../../../../base/async/abort.ts";
import { systemClock as clock } from "../../../../base/async/clock.ts";
import { errorMessage } from "../../../../base/errors.ts";
import { splitHostPort } from "../../../../base/net/address.ts";
import { readTlsFiles, withGrpcAuthorities } from "../../../../base/net/tls-files.ts";
import type { AgentConfig } from "../../../../conf/agent/config.ts";
import { groupsFolder, seenKey } from "../../../../conf/fleet/keys.ts";
import { StoreClient } from "../../../../store/client/client.ts";
import { ClientError, isDenied } from "../../../../store/client/client-error.ts";
import { parseEndpoint } from "../../../../store/client/endpoint.ts";
import { socketErrorCode } from "../../../../store/client/failure.ts";
import { dialEndpoint, httpGet } from "../../../../store/client/http-get.ts";
import type { FollowedHost } from "../../../control/config/host-follower.ts";
import type { Trouble } from "../checks/finding.ts";
import type { EndpointFacts, EndpointState, KeyRight, LoginFacts } from "../checks/store.ts";
import type { CertificateFacts, ClockFacts } from "../checks/time.ts";
import { serverCertificates } from "./certificates.ts";
import { troubleOf } from "./obstacles.ts";

type StoreConfig = AgentConfig["store"];

/** Read to see whether a member serves. A refusal shows that as well as an answer does. */
const ANY_KEY = "health";

/** For one question to a server. */
export interface Patience {
  readonly timeoutMs: number;
}

/** A client that tries twice at most: the second time with a new token. */
export function clientOf(store: StoreConfig, { timeoutMs }: Patience): StoreClient {
  return StoreClient.create({
    endpoints: store.endpoints,
    tls: () => tlsFilesOf(store),
    ...(store.username !== "" && { credentials: { user: store.username, password: store.password } }),
    limits: { dialTimeoutMs: timeoutMs, tryTimeoutMs: timeoutMs, callTimeoutMs: timeoutMs, retriesMax: 1 },
  });
}

export async function askEndpoint(
  endpoint: string,
  store: StoreConfig,
  patience: Patience & Abortable,
): Promise<EndpointFacts> {
  return {
    endpoint,
    address: addressOf(endpoint),
    state: await stateOf({ ...store, endpoints: [endpoint] }, patience),
  };
}

/** A read without a login needs no leader. So it tells a member that is away from one that is alone. */
async function stateOf(store: StoreConfig, options: Patience & Abortable): Promise<EndpointState> {
  const { signal } = options;
  using stranger = clientOf({ ...store, username: "" }, options);
  const first = await stranger.get(ANY_KEY, { signal, serializable: true }).then(
    () => undefined,
    (error: unknown) => error,
  );
  if (first !== undefined && !isRefusal(first)) return { kind: "unreachable", trouble: storeTrouble(first) };
  using client = clientOf(store, options);
  try {
    await client.get(ANY_KEY, { signal });
  } catch (error) {
    if (!isDenied(error))
      return { kind: isRefusal(error) ? "login-refused" : "not-serving", trouble: storeTrouble(error) };
  }
  const status = await client.status(store.endpoints[0] ?? "", { signal }).catch(() => undefined);
  return {
    kind: "serving",
    ...(status && {
      clusterId: status.header.clusterId.toString(16),
      alarms: status.errors.map((text) => text.trim()),
    }),
  };
}

/** The store checks the rights for both branches of a transaction. So a put that can never run tells whether it may, and changes no key. */
export async function askRights(
  client: StoreClient,
  rights: readonly KeyRight[],
  { signal }: Abortable,
): Promise<Pick<LoginFacts, "denied" | "trouble">> {
  const errors = await Promise.all(
    rights.map(({ key, isPrefix, access }) => {
      const one = isPrefix ? `${key}any` : key;
      const asked =
        access === "read"
          ? client.range(key, { prefix: isPrefix, countOnly: true, signal })
          : client.txn(
              {
                compare: [{ key: one, target: "version", result: "<", operand: 0 }],
                success: [{ kind: "put", key: one, value: "" }],
              },
              { signal },
            );
      return asked.then(
        () => undefined,
        (error: unknown) => error,
      );
    }),
  );
  const other = errors.find((error) => error !== undefined && !isDenied(error));
  return {
    denied: rights.filter((_, at) => isDenied(errors[at])),
    trouble: other === undefined ? undefined : storeTrouble(other),
  };
}

/** All that an agent does in the store. `logctl fleet enroll` grants just this. */
export function rightsNeeded({ keys, hasFleet }: FollowedHost, statusKey: string): readonly KeyRight[] {
  const read = (key: string, isPrefix: boolean): KeyRight => ({ key, isPrefix, access: "read" });
  const write = (key: string, isPrefix: boolean): KeyRight => ({ key, isPrefix, access: "write" });
  const own = [
    read(keys.list, hasFleet),
    write(statusKey, false),
    write(`${statusKey}/`, true),
    write(seenKey(keys.list), false),
  ];
  if (!hasFleet) return own;
  const groups = groupsFolder(keys.prefix);
  return [
    ...own,
    read(keys.groups, true),
    read(groups, true),
    write(keys.questions, true),
    write(seenKey(keys.groups), false),
    write(seenKey(groups), true),
  ];
}

/** By the header `Date` of the store's HTTP, which any answer has. */
export async function askClock(
  endpoint: string,
  store: StoreConfig,
  { signal }: Abortable,
): Promise<ClockFacts["skew"]> {
  try {
    const parsed = parseEndpoint(endpoint);
    const socket = await dialEndpoint(parsed, { tls: () => tlsFilesOf(store), signal });
    const askedAtMs = clock.wallMs();
    const { headers } = await httpGet(socket, parsed, { path: "/version", signal });
    const halfMs = (clock.wallMs() - askedAtMs) / 2;
    socket.destroy();
    const theirsMs = Date.parse(headers.date ?? "");
    if (Number.isNaN(theirsMs)) return `${endpoint} does not tell its time`;
    // The header has whole seconds.
    return { endpoint, ms: askedAtMs + halfMs - (theirsMs + 500), errorMs: halfMs + 500 };
  } catch (error) {
    return `${endpoint} does not tell its time: ${errorMessage(signal.aborted ? signal.reason : error)}`;
  }
}

export async function endpointCertificates(
  endpoint: string,
  store: StoreConfig,
  { signal }: Abortable,
): Promise<readonly CertificateFacts[]> {
  const server = {
    where: endpoint,
    address: addressOf(endpoint),
    serverName: parseEndpoint(endpoint).socket?.serverName,
  };
  return serverCertificates(server, { files: await tlsFilesOf(store), signal });
}

/** Without the name of the call and the list of endpoints. */
export function storeTrouble(error: unknown): Trouble {
  return error instanceof ClientError
    ? { code: socketErrorCode(error.cause) ?? error.code, message: error.detail }
    : troubleOf(error);
}

function isRefusal(error: unknown): boolean {
  return (
    isDenied(error) ||
    (error instanceof ClientError && error.code === "Unauthenticated") ||
    /^etcdserver: .*(?:password|authenticat)/.test(storeTrouble(error).message)
  );
}

function addressOf(endpoint: string): EndpointFacts["address"] {
  const { address, socket } = parseEndpoint(endpoint);
  return socket === undefined ? splitHostPort(address) : { path: socket.path };
}

function tlsFilesOf({ tls }: StoreConfig) {
  return readTlsFiles(
    withGrpcAuthorities(tls),
    ({ path, cause }) => new Error(`Cannot read ${path}: ${errorMessage(cause)}`),
  );
}
