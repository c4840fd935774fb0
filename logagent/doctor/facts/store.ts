import type { Abortable } from "../../../base/async/abort.ts";
import { systemClock as clock } from "../../../base/async/clock.ts";
import { errorMessage } from "../../../base/errors.ts";
import { splitHostPort } from "../../../base/net/address.ts";
import { readTlsFiles, withGrpcDefaultCa } from "../../../base/net/tls-files.ts";
import type { AgentConfig } from "../../../conf/agent/config.ts";
import { groupsFolder, seenKey } from "../../../conf/fleet/keys.ts";
import { StoreClient } from "../../../store/client/client.ts";
import { ClientError, isDenied } from "../../../store/client/client-error.ts";
import { parseEndpoint } from "../../../store/client/endpoint.ts";
import { socketErrorCode } from "../../../store/client/failure.ts";
import { dialEndpoint, httpGet } from "../../../store/client/http-get.ts";
import type { FollowedHost } from "../../control/config/host-follower.ts";
import { storeCredentials } from "../../control/store-client.ts";
import type { ErrorInfo } from "../checks/finding.ts";
import type { EndpointFacts, EndpointState, KeyPermission, LoginFacts } from "../checks/store.ts";
import type { CertificateFacts, ClockFacts } from "../checks/time.ts";
import { serverCertificates } from "./certificates.ts";
import { errorInfo } from "./obstacles.ts";

type StoreConfig = AgentConfig["store"];

/** The key used to probe a member. A permission error also proves that it serves. */
const ANY_KEY = "health";

export interface RequestTimeout {
  readonly timeoutMs: number;
}

/** A client that retries once, so that it can refresh its auth token. */
export function clientOf(store: StoreConfig, { timeoutMs }: RequestTimeout): StoreClient {
  return StoreClient.create({
    endpoints: store.endpoints,
    tls: () => tlsFilesOf(store),
    ...(store.username !== "" && { credentials: storeCredentials(store) }),
    limits: { dialTimeoutMs: timeoutMs, tryTimeoutMs: timeoutMs, callTimeoutMs: timeoutMs, retriesMax: 1 },
  });
}

export async function probeEndpoint(
  endpoint: string,
  store: StoreConfig,
  options: RequestTimeout & Abortable,
): Promise<EndpointFacts> {
  return {
    endpoint,
    address: addressOf(endpoint),
    state: await stateOf({ ...store, endpoints: [endpoint] }, options),
  };
}

/** An anonymous serializable read needs no leader, so it tells an offline member from one without a quorum. */
async function stateOf(store: StoreConfig, options: RequestTimeout & Abortable): Promise<EndpointState> {
  const { signal } = options;
  using anonymous = clientOf({ ...store, username: "" }, options);
  const first = await errorOf(anonymous.get(ANY_KEY, { signal, serializable: true }));
  if (first !== undefined && !isRefusal(first))
    return { kind: "unreachable", failure: storeErrorInfo(first) };
  using client = clientOf(store, options);
  // A member checks the user of a linearizable read only after it has reached a quorum.
  const [error, ofAnonymous] = await Promise.all(
    [client, anonymous].map((one) => errorOf(one.get(ANY_KEY, { signal }))),
  );
  if (error !== undefined && !isDenied(error)) {
    const failure = storeErrorInfo(error);
    if (isRefusal(error)) return { kind: "login-refused", failure };
    if (!isRefusal(ofAnonymous)) return { kind: "not-serving", failure };
    const message = `${failure.message} (the store delays a login while others of the same user and address fail)`;
    return { kind: "login-refused", failure: { ...failure, message } };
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

/** Probes write access with a Txn whose put never runs: the store checks permissions for both branches. */
export async function probePermissions(
  client: StoreClient,
  permissions: readonly KeyPermission[],
  { signal }: Abortable,
): Promise<Pick<LoginFacts, "denied" | "failure">> {
  const errors = await Promise.all(
    permissions.map(({ key, isPrefix, access }) => {
      const one = isPrefix ? `${key}any` : key;
      const request =
        access === "read"
          ? client.range(key, { prefix: isPrefix, countOnly: true, signal })
          : client.txn(
              {
                compare: [{ key: one, target: "version", result: "<", operand: 0 }],
                success: [{ kind: "put", key: one, value: "" }],
              },
              { signal },
            );
      return errorOf(request);
    }),
  );
  const other = errors.find((error) => error !== undefined && !isDenied(error));
  return {
    denied: permissions.filter((_, at) => isDenied(errors[at])),
    failure: other === undefined ? undefined : storeErrorInfo(other),
  };
}

/** Every permission that an agent needs. `logctl fleet enroll` grants exactly these. */
export function requiredPermissions(
  { keys, hasFleet }: FollowedHost,
  statusKey: string,
): readonly KeyPermission[] {
  const read = (key: string, isPrefix: boolean): KeyPermission => ({ key, isPrefix, access: "read" });
  const write = (key: string, isPrefix: boolean): KeyPermission => ({ key, isPrefix, access: "write" });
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
    write(keys.queries, true),
    write(seenKey(keys.groups), false),
    write(seenKey(groups), true),
  ];
}

/** Measures the skew with the `Date` header, which every HTTP response has. */
export async function measureClockSkew(
  endpoint: string,
  store: StoreConfig,
  { signal }: Abortable,
): Promise<ClockFacts["skew"]> {
  try {
    const parsed = parseEndpoint(endpoint);
    const socket = await dialEndpoint(parsed, { tls: () => tlsFilesOf(store), signal });
    const sentAtMs = clock.wallMs();
    const { headers } = await httpGet(socket, parsed, { path: "/version", signal });
    const halfMs = (clock.wallMs() - sentAtMs) / 2;
    socket.destroy();
    const theirsMs = Date.parse(headers.date ?? "");
    if (Number.isNaN(theirsMs)) return `${endpoint} does not report its time`;
    // The header is truncated to whole seconds.
    return { endpoint, ms: sentAtMs + halfMs - (theirsMs + 500), errorMs: halfMs + 500 };
  } catch (error) {
    return `cannot get the time from ${endpoint}: ${errorMessage(signal.aborted ? signal.reason : error)}`;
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

/** Omits the RPC name and the endpoint list from the message. */
export function storeErrorInfo(error: unknown): ErrorInfo {
  return error instanceof ClientError
    ? { code: socketErrorCode(error.cause) ?? error.code, message: error.detail }
    : errorInfo(error);
}

/** Undefined if the request succeeds. */
function errorOf(request: Promise<unknown>): Promise<unknown> {
  return request.then(
    () => undefined,
    (error: unknown) => error,
  );
}

function isRefusal(error: unknown): boolean {
  return (
    isDenied(error) ||
    (error instanceof ClientError && error.code === "Unauthenticated") ||
    /^etcdserver: .*(?:password|authenticat)/.test(storeErrorInfo(error).message)
  );
}

function addressOf(endpoint: string): EndpointFacts["address"] {
  const { address, socket } = parseEndpoint(endpoint);
  return socket === undefined ? splitHostPort(address) : { path: socket.path };
}

function tlsFilesOf({ tls }: StoreConfig) {
  return readTlsFiles(
    withGrpcDefaultCa(tls),
    ({ path, cause }) => new Error(`Cannot read ${path}: ${errorMessage(cause)}`),
  );
}
