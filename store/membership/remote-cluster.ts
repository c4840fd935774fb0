import { idText } from "../raft/id-text.ts";
import { type Member, sortById } from "./types.ts";

/** The membership that a peer reports. */
export interface RemoteCluster {
  readonly clusterId: bigint;
  readonly members: readonly Member[];
}

/** Fetches the membership from a peer URL. Rejects after `timeoutMs`. */
export type FetchMembers = (
  peerUrl: string,
  options: { readonly timeoutMs: number; readonly signal: AbortSignal },
) => Promise<RemoteCluster>;

/** Returns the first peer's response (etcd server/etcdserver/cluster_util.go). Rejects with etcd's messages. */
export async function fetchCluster(
  peerUrls: readonly string[],
  options: { readonly fetchMembers: FetchMembers; readonly timeoutMs: number; readonly signal: AbortSignal },
): Promise<RemoteCluster> {
  let cause: unknown;
  for (const url of peerUrls) {
    let cluster: RemoteCluster;
    try {
      cluster = await options.fetchMembers(url, options);
    } catch (error) {
      options.signal.throwIfAborted();
      cause = error;
      continue;
    }
    if (cluster.members.length > 0) return cluster;
    throw new Error("failed to get raft cluster member(s) from the given URLs");
  }
  throw new Error("could not retrieve cluster information from the given URLs", { cause });
}

/** Formats a cluster as etcd does (membership/cluster.go String). */
export function describeCluster({ clusterId, members }: RemoteCluster): string {
  return `{ClusterID:${idText(clusterId)} Members:[${sortById(members).map(describeMember).join(" ")}] RemovedMemberIDs:[]}`;
}

function describeMember({ id, name, peerUrls, clientUrls, isLearner }: Member): string {
  const raft = `{PeerURLs:[${peerUrls.join(" ")}] IsLearner:${isLearner}}`;
  return `&{ID:${idText(id)} RaftAttributes:${raft} Attributes:{Name:${name} ClientURLs:[${clientUrls.join(" ")}]}}`;
}
