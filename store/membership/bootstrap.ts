import { CodedError, errorMessage } from "../../base/errors.ts";
import { encodeConfChange } from "../raft/conf-change.ts";
import { idText } from "../raft/id-text.ts";
import type { Entry } from "../raft/types.ts";
import { toConfChange } from "./member-codec.ts";
import { clusterId, memberId } from "./member-id.ts";
import { describeCluster, type FetchMembers, fetchCluster, type RemoteCluster } from "./remote-cluster.ts";
import { type Lookup, sameUrls } from "./same-urls.ts";
import { findMember, type Member, sortById } from "./types.ts";

/** Timeouts per peer request (etcd server/etcdserver/cluster_util.go, config.go). */
const JOIN_TIMEOUT_MS = 10_000;
const BOOTSTRAP_CHECK_TIMEOUT_MS = 1_000;

/** The flags that apply to a member without data. */
export interface BootstrapConfig {
  readonly name: string;
  /** `--initial-advertise-peer-urls`. */
  readonly advertisePeerUrls: readonly string[];
  /** `--initial-cluster`. */
  readonly initialCluster: InitialCluster;
  readonly clusterToken: string;
  /** Whether `--initial-cluster-state` is "new", as opposed to "existing". */
  readonly isNew: boolean;
  readonly learnersMax: number;
}

/** The flags that determine the ids of a new cluster. */
export type NewClusterConfig = Omit<BootstrapConfig, "isNew" | "learnersMax">;

export interface BootstrapDeps {
  readonly fetchMembers: FetchMembers;
  readonly lookup: Lookup;
  readonly signal: AbortSignal;
}

/** How a member starts. */
export type BootstrapPlan =
  /** Continue with the existing ids, members and log. */
  | { readonly kind: "restart" }
  /** Start a new log with the committed bootstrap `entries`. */
  | ({ readonly kind: "new"; readonly entries: readonly Entry[] } & BootstrapIdentity)
  /** Start empty, and wait for the leader's entries or snapshot. Until then, `members` are the accepted peers. */
  | ({ readonly kind: "join" } & BootstrapIdentity);

export interface BootstrapIdentity {
  readonly clusterId: bigint;
  readonly memberId: bigint;
  /** Sorted by id, including the local member. */
  readonly members: readonly Member[];
}

/**
 * Decides how a member starts (etcd server/etcdserver/bootstrap.go). If it `hasData` (a log or a member list), the
 * flags are ignored. Throws CodedError EBOOTSTRAP with etcd's messages.
 */
export async function bootstrapPlan(
  config: BootstrapConfig,
  hasData: boolean,
  deps: BootstrapDeps,
): Promise<BootstrapPlan> {
  if (hasData) return { kind: "restart" };
  return config.isNew ? newCluster(config, deps) : existingCluster(config, deps);
}

/** Validates the flags of a new cluster and derives its ids. Throws CodedError EBOOTSTRAP with etcd's messages. */
export async function newIdentity(
  config: NewClusterConfig,
  deps: Omit<BootstrapDeps, "fetchMembers">,
): Promise<BootstrapIdentity> {
  checkLocalName(config);
  await checkAdvertised(config, deps);
  checkDuplicateUrls(config.initialCluster);
  const members = initialMembers(config);
  return { clusterId: clusterId(members.map(({ id }) => id)), memberId: ownId(config, members), members };
}

async function newCluster(config: BootstrapConfig, deps: BootstrapDeps): Promise<BootstrapPlan> {
  const identity = await newIdentity(config, deps);
  await checkNotBootstrapped(config, identity.memberId, deps);
  return { kind: "new", ...identity, entries: bootstrapEntries(identity.members) };
}

async function existingCluster(config: BootstrapConfig, deps: BootstrapDeps): Promise<BootstrapPlan> {
  checkLocalName(config);
  checkDuplicateUrls(config.initialCluster);
  const local = initialMembers(config);
  const cluster = await fetchCluster(remotePeerUrls(config), { ...deps, timeoutMs: JOIN_TIMEOUT_MS }).catch(
    (error: unknown) => {
      deps.signal.throwIfAborted();
      throw bootstrapError(`cannot fetch cluster info from peer urls: ${errorMessage(error)}`, error);
    },
  );
  const ids = await matchMembers(local, cluster, deps);
  if (cluster.members.filter(({ isLearner }) => isLearner).length > config.learnersMax) {
    throw bootstrapError("membership: too many learner members in cluster");
  }
  const own = ids.get(config.name);
  if (own === undefined) throw bootstrapError(`couldn't find local name "${config.name}" in the cluster`);
  checkNotStarted(own, cluster);
  return { kind: "join", clusterId: cluster.clusterId, memberId: own, members: sortById(cluster.members) };
}

/** The cluster id and bootstrap entries that the flags imply. A joining member gets no entries. */
export function initialLog(config: BootstrapConfig): {
  readonly clusterId: bigint;
  readonly entries: readonly Entry[];
} {
  const members = config.isNew ? initialMembers(config) : [];
  return { clusterId: clusterId(members.map(({ id }) => id)), entries: bootstrapEntries(members) };
}

function initialMembers({ initialCluster, clusterToken }: NewClusterConfig): Member[] {
  const members = Array.from(initialCluster, ([name, peerUrls]) => {
    return { id: memberId(peerUrls, clusterToken), name, peerUrls, clientUrls: [], isLearner: false };
  });
  return sortById(members);
}

function ownId({ name }: NewClusterConfig, members: readonly Member[]): bigint {
  const own = members.find((member) => member.name === name);
  if (own === undefined)
    throw bootstrapError(`couldn't find local name "${name}" in the initial cluster configuration`);
  return own.id;
}

/** Applies {@link checkNotStarted} if a peer responds. If none does, the cluster is assumed to be new. */
async function checkNotBootstrapped(
  config: BootstrapConfig,
  own: bigint,
  deps: BootstrapDeps,
): Promise<void> {
  const urls = remotePeerUrls(config);
  const cluster = await fetchCluster(urls, { ...deps, timeoutMs: BOOTSTRAP_CHECK_TIMEOUT_MS }).catch(() => {
    deps.signal.throwIfAborted();
    return undefined;
  });
  if (cluster !== undefined) checkNotStarted(own, cluster);
}

/**
 * A member that lost its disk has forgotten its votes, and one that is still running would exist twice. etcd rejects
 * this only for a new cluster, and panics later for a joining member.
 */
function checkNotStarted(own: bigint, { members }: RemoteCluster): void {
  const known = findMember(members, own);
  if (known !== undefined && known.clientUrls.length > 0) {
    throw bootstrapError(`member ${idText(own)} has already been bootstrapped`);
  }
}

function remotePeerUrls({ initialCluster, name }: BootstrapConfig): string[] {
  return [...initialCluster].flatMap(([member, urls]) => (member === name ? [] : urls)).sort();
}

/** Matches the cluster's members to --initial-cluster by URL. Returns ids by name (etcd ValidateClusterAndAssignIDs). */
async function matchMembers(
  local: readonly Member[],
  cluster: RemoteCluster,
  deps: BootstrapDeps,
): Promise<ReadonlyMap<string, bigint>> {
  const mismatch = (why: string) =>
    bootstrapError(`error validating peerURLs ${describeCluster(cluster)}: ${why}`);
  if (cluster.members.length !== local.length) throw mismatch("member count is unequal");
  const ids = new Map<string, bigint>();
  for (const { id, peerUrls } of sortById(cluster.members)) {
    let reason = "";
    for (const { name, peerUrls: own } of local) {
      const result = await sameUrls(peerUrls, own, deps);
      if (result.same) {
        ids.set(name, id);
        reason = "";
        break;
      }
      ({ reason } = result);
    }
    if (reason !== "") {
      throw mismatch(
        `PeerURLs: no match found for existing member (${idText(id)}, [${peerUrls.join(" ")}]), last resolver error (${reason})`,
      );
    }
  }
  return ids;
}

function bootstrapError(message: string, cause?: unknown): CodedError {
  return new CodedError("EBOOTSTRAP", message, { cause });
}

/** No client waits for a bootstrap entry. */
const NO_REQUEST_ID = 0n;
const BOOTSTRAP_TERM = 1;

/**
 * The first log entries of a new cluster: one per initial member, sorted by id so that all members create the same log
 * (etcd raft Bootstrap). They count as committed without an election.
 */
export function bootstrapEntries(members: readonly Member[]): Entry[] {
  return sortById(members).map((member, position) => ({
    term: BOOTSTRAP_TERM,
    index: position + 1,
    kind: "confChange",
    // Initial members are never learners, so the limit is irrelevant.
    data: encodeConfChange(toConfChange({ kind: "add", member, learnersMax: 0 }, NO_REQUEST_ID)),
  }));
}

/** Peer URLs by member name, from `--initial-cluster`. */
export type InitialCluster = ReadonlyMap<string, readonly string[]>;

interface LocalMemberConfig {
  readonly name: string;
  readonly advertisePeerUrls: readonly string[];
  readonly initialCluster: InitialCluster;
}

/** This check and the next two throw CodedError EBOOTSTRAP with etcd's messages (server/config/config.go). */
function checkLocalName({ name, initialCluster }: LocalMemberConfig): void {
  if (initialCluster.has(name)) return;
  throw bootstrapError(`couldn't find local name "${name}" in the initial cluster configuration`);
}

/** Checks that this member's URLs in --initial-cluster match its advertised peer URLs. */
async function checkAdvertised(
  { name, advertisePeerUrls, initialCluster }: LocalMemberConfig,
  options: { readonly lookup: Lookup; readonly signal: AbortSignal },
): Promise<void> {
  const listed = initialCluster.get(name) ?? [];
  const advertised = [...advertisePeerUrls].sort();
  const result = await sameUrls(advertised, [...listed].sort(), options);
  if (result.same) return;
  const named = (urls: readonly string[]) => urls.map((url) => `${name}=${url}`).join(",");
  const notAdvertised = listed.filter((url) => !advertised.includes(url));
  if (notAdvertised.length > 0) {
    throw bootstrapError(
      `--initial-cluster has ${named(notAdvertised)} but missing from ` +
        `--initial-advertise-peer-urls=${advertised.join(",")} (${result.reason})`,
    );
  }
  const notListed = advertised.filter((url) => !listed.includes(url));
  throw bootstrapError(
    `--initial-advertise-peer-urls has ${notListed.join(",")} but missing from --initial-cluster=${named(advertised)}`,
  );
}

function checkDuplicateUrls(initialCluster: InitialCluster): void {
  const urls = [...initialCluster.values()].flat();
  if (new Set(urls).size === urls.length) return;
  const pairs = [...initialCluster].flatMap(([name, of]) => of.map((url) => `${name}=${url}`));
  throw bootstrapError(`initial cluster ${pairs.sort().join(",")} has duplicate url`);
}
