/** `--logins node`: a projected service account token proves the node, and a login lasts as long as its Node. */
import { z } from "zod";
import { SharedPromise } from "../../../base/async/shared-promise.ts";
import { Wakeable } from "../../../base/async/wakeable.ts";
import { type ApiClient, ApiError, type ApiRequest, apiClient } from "../../../base/kubernetes/api-client.ts";
import { watchResource } from "../../../base/kubernetes/watch.ts";
import type { LoginRequest } from "../../../conf/fleet/login.ts";
import { type ControllerContext, runJob } from "./context.ts";
import { DeletedNodes } from "./deleted-nodes.ts";
import { type Authenticator, LoginRefused } from "./logins.ts";
import type { NodeMode } from "./options.ts";

const REQUEST_MS_MAX = 10_000;
const EXTRA = "authentication.kubernetes.io/";

const reviewSchema = z.object({
  status: z.object({
    authenticated: z.boolean().optional(),
    error: z.string().optional(),
    audiences: z.array(z.string()).optional(),
    user: z
      .object({
        username: z.string().optional(),
        extra: z.record(z.string(), z.array(z.string())).optional(),
      })
      .optional(),
  }),
});
const objectSchema = z.object({
  metadata: z.object({ name: z.string(), uid: z.string() }),
  spec: z.object({ nodeName: z.string().optional() }).optional(),
});

interface Cluster {
  readonly api: ApiClient;
  readonly signal: AbortSignal;
}

export function nodeAuthenticator(
  mode: NodeMode,
  { prefix, environment }: { readonly prefix: string; readonly environment: NodeJS.ProcessEnv },
  context: ControllerContext,
): Authenticator {
  const cluster = { api: apiClient(mode, environment), signal: context.signal };
  const clusterId = new SharedPromise(
    async () => objectSchema.parse(await call(cluster, "namespaces/kube-system")).metadata.uid,
  );
  const exists = async (name: string) => (await find(cluster, `nodes/${name}`)) !== undefined;
  return {
    authenticate: (request) => authenticate(request, mode, cluster),
    clusterId: () => clusterId.get(),
    removeUnused: (logins) =>
      removeDeletedNodes(
        new DeletedNodes({ prefix, graceMs: mode.graceMs, logins, exists }, context),
        cluster,
        context,
      ),
  };
}

async function authenticate(
  { agentId, token }: LoginRequest,
  mode: NodeMode,
  cluster: Cluster,
): Promise<void> {
  if (token === undefined) throw new LoginRefused(401, "the request has no token: set store.login.tokenFile");
  const claim = await reviewToken(token, mode, cluster);
  const nodeName = claim("node-name") ?? (await nodeOfPod(claim, mode, cluster));
  if (nodeName !== agentId)
    throw new LoginRefused(403, `the token is for node ${nodeName}, but the agent ID is ${agentId}`);
  // The API server checks that a token's pod exists, but not its node.
  const node = await find(cluster, `nodes/${nodeName}`);
  if (node === undefined) throw new LoginRefused(403, `node ${nodeName} does not exist`);
  if ((claim("node-uid") ?? node.metadata.uid) !== node.metadata.uid)
    throw new LoginRefused(403, `the token is for an earlier node with the name ${nodeName}`);
}

type Claims = (name: "node-name" | "node-uid" | "pod-name" | "pod-uid") => string | undefined;

async function reviewToken(token: string, mode: NodeMode, cluster: Cluster): Promise<Claims> {
  const { audience } = mode;
  const apiVersion = "authentication.k8s.io/v1";
  const body = { apiVersion, kind: "TokenReview", spec: { token, audiences: [audience] } };
  const { status } = reviewSchema.parse(await call(cluster, "tokenreviews", { apiVersion, body }));
  if (status.authenticated !== true) {
    const reason = status.error?.replaceAll(token, "***") ?? "it is not valid";
    throw new LoginRefused(401, `the API server rejects the token: ${reason}`);
  }
  // An authenticator that ignores audiences accepts any token for the API server, and returns other audiences or none.
  if (!status.audiences?.includes(audience))
    throw new LoginRefused(401, `the token does not have the audience ${audience}`);
  const { username, extra } = status.user ?? {};
  const expected = `system:serviceaccount:${mode.namespace}:${mode.serviceAccount}`;
  if (username !== expected)
    throw new LoginRefused(403, `the token is for ${username}, expected ${expected}`);
  return (name) => extra?.[EXTRA + name]?.[0] || undefined;
}

/** Before Kubernetes 1.30, a token names only its pod. */
async function nodeOfPod(claim: Claims, { namespace }: NodeMode, cluster: Cluster): Promise<string> {
  const name = claim("pod-name");
  if (name === undefined)
    throw new LoginRefused(403, "the token is not bound to a pod: use a projected token");
  const pod = await find(cluster, `namespaces/${namespace}/pods/${encodeURIComponent(name)}`);
  // Another pod with this name may run on another node by now.
  if (pod === undefined || pod.metadata.uid !== claim("pod-uid"))
    throw new LoginRefused(403, `the token's pod ${name} no longer exists`);
  if (!pod.spec?.nodeName) throw new LoginRefused(403, `the token's pod ${name} has no node`);
  return pod.spec.nodeName;
}

async function removeDeletedNodes(
  deleted: DeletedNodes,
  cluster: Cluster,
  context: ControllerContext,
): Promise<void> {
  const { clock, random, log, signal } = context;
  const wakeable = new Wakeable(clock);
  /** Undefined until the first complete list. */
  let nodes: Set<string> | undefined;
  const watching = watchResource({
    client: pagedMetadata(cluster.api),
    resource: { name: "nodes", parse: (object) => objectSchema.parse(object).metadata.name },
    listener: {
      listed: (names) => {
        nodes = new Set(names);
        wakeable.wake();
      },
      changed: (name, isDeleted) => {
        if (!isDeleted) return void nodes?.add(name);
        nodes?.delete(name);
        wakeable.wake();
      },
      failed: (reason) => log.warn({ reason }, "cannot watch the nodes, retrying"),
      responded: () => undefined,
    },
    ...{ clock, random, signal },
  });
  const job = {
    action: "remove deleted nodes",
    run: async () => nodes && (await deleted.sweep(nodes)),
    get everyMs() {
      return deleted.pauseMs;
    },
    wakeable,
  };
  await Promise.all([watching, runJob(job, context)]);
}

/** 5,000 whole Nodes take about 100 MB, and the API server ignores the page size of a list at version 0. */
function pagedMetadata(api: ApiClient): ApiClient {
  return (resource, query, signal) => {
    const { resourceVersion, ...latest } = query;
    const as = query.watch === undefined ? "PartialObjectMetadataList" : "PartialObjectMetadata";
    const accept = `application/json;as=${as};g=meta.k8s.io;v=v1,application/json`;
    return api(resource, resourceVersion === "0" ? latest : query, signal, { accept });
  };
}

/** Undefined if the object does not exist. */
async function find(cluster: Cluster, path: string): Promise<z.output<typeof objectSchema> | undefined> {
  try {
    return objectSchema.parse(await call(cluster, path));
  } catch (error) {
    if (error instanceof ApiError && error.status === 404) return undefined;
    throw error;
  }
}

async function call({ api, signal }: Cluster, path: string, request?: ApiRequest): Promise<unknown> {
  const limited = AbortSignal.any([signal, AbortSignal.timeout(REQUEST_MS_MAX)]);
  let response: unknown;
  for await (const document of api(path, {}, limited, request)) response = document;
  return response;
}
