import { posix } from "node:path";
import type { V3Discovery } from "../../conf/store/discovery.ts";
import { StoreClient } from "../client/client.ts";
import { ClientError } from "../client/client-error.ts";
import { discoveryError, unreachable } from "./errors.ts";
import { readServiceTls } from "./service-tls.ts";
import type { Registry } from "./types.ts";

/** The v3 discovery registry. Throws CodedError EDISCOVERY or EINVAL for unusable TLS files or endpoints. */
export async function openV3Registry(discovery: V3Discovery): Promise<Registry> {
  const client = await clientOf(discovery);
  const folder = posix.join("/_etcd/registry", discovery.token, ".");
  const members = `${folder}/members/`;
  return {
    location: `${folder} on ${discovery.endpoints.join(",")}`,
    read: ({ signal }) =>
      translated(async () => {
        const size = await client.get(`${folder}/_config/size`, { signal });
        const { kvs, header } = await client.range(members, { prefix: true, signal });
        const registrations = kvs.map(({ key, value, createRevision }) => ({
          id: key.toString().slice(members.length),
          text: value.toString().trim(),
          order: createRevision,
        }));
        return { sizeText: size.kv?.value.toString(), registrations, position: header.revision };
      }),
    add: ({ id, text }, { signal }) =>
      translated(async () => {
        const key = members + id;
        await client.txn(
          {
            compare: [{ key, target: "create", result: "=", operand: 0 }],
            success: [{ kind: "put", key, value: text }],
            failure: [],
          },
          { signal },
        );
      }),
    changed: (position, { signal }) =>
      translated(async () => {
        const wanted = { key: members, prefix: true, startRevision: position + 1, resumes: false, signal };
        for await (const { kind } of client.watch(wanted)) if (kind !== "created") return;
      }),
    [Symbol.dispose]: () => client.close(),
  };
}

async function clientOf(discovery: V3Discovery): Promise<StoreClient> {
  const { endpoints, dialTimeoutMs, requestTimeoutMs, keepAlive, login } = discovery;
  const hasTls = endpoints.some((endpoint) => /^https:/i.test(endpoint));
  return StoreClient.create({
    endpoints,
    limits: {
      dialTimeoutMs,
      tryTimeoutMs: requestTimeoutMs,
      // Try each endpoint once, with one spare attempt for a token refresh. Then fail, so that the reason is logged.
      retriesMax: endpoints.length,
      callTimeoutMs: endpoints.length * (dialTimeoutMs + requestTimeoutMs),
      keepAliveTimeMs: keepAlive.timeMs,
      keepAliveTimeoutMs: keepAlive.timeoutMs,
    },
    ...(hasTls && { tls: { ...(await readServiceTls(discovery)), skipVerify: discovery.skipsVerify } }),
    ...(login && { credentials: login }),
  });
}

async function translated<Result>(call: () => Promise<Result>): Promise<Result> {
  try {
    return await call();
  } catch (error) {
    if (!(error instanceof ClientError)) throw error;
    const isDenied = /permission denied|authentication failed|user name is empty/.test(error.detail);
    if (!isDenied) throw unreachable(error.message, error);
    throw discoveryError(
      `${error.message}. Check --discovery-user, --discovery-password and the user's role`,
      error,
    );
  }
}
