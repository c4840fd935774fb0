import type {
  AlarmsResult,
  AuthChangeResult,
  AuthStatusResult,
  DeleteResult,
  DowngradeAction,
  DowngradeResult,
  HashKvResult,
  Header,
  LeaseGrantResult,
  LeaseKeepAliveResult,
  LeaseRevokeResult,
  LeasesResult,
  LeaseTimeToLiveResult,
  MemberAddResult,
  MemberListResult,
  NamesResult,
  OperationResult,
  PutResult,
  RangeResult,
  RoleResult,
  StatusResult,
  TxnResult,
  WatchEvent,
} from "../../store/client/types.ts";

/** One response of a watch. */
export interface WatchResult {
  readonly header: Header;
  readonly events: readonly WatchEvent[];
  /** If nonzero, the server canceled the watch, and this is its oldest revision. */
  readonly compactRevision: number;
  /** The server rejected the watch. */
  readonly isRefused?: boolean;
}

export interface EndpointHealth {
  readonly endpoint: string;
  readonly healthy: boolean;
  readonly tookMs: number;
  /** Empty if there is none. */
  readonly error: string;
}

export interface EndpointStatus {
  readonly endpoint: string;
  readonly status: StatusResult;
}

export interface EndpointHash {
  readonly endpoint: string;
  readonly hash: HashKvResult;
}

/** Inserted into etcdctl's message about a member change. */
export type MemberChanged = "removed from" | "updated in" | "promoted in";

/** The header that etcdctl prints for a response that its client synthesized. */
export const NO_HEADER: Header = { clusterId: 0n, memberId: 0n, revision: 0, raftTerm: 0 };

export const FORMATS = ["simple", "json", "fields", "table", "protobuf"] as const;
export type FormatName = (typeof FORMATS)[number];

/** An output format. Matches etcdctl byte for byte. */
export interface Format extends AuthFormat {
  get(result: RangeResult, options: { readonly valueOnly: boolean }): void;
  put(result: PutResult): void;
  del(result: DeleteResult): void;
  txn(result: TxnResult): void;
  watch(result: WatchResult): void;
  grant(result: LeaseGrantResult): void;
  revoke(id: bigint, result: LeaseRevokeResult): void;
  keepAlive(result: LeaseKeepAliveResult): void;
  timeToLive(result: LeaseTimeToLiveResult, options: { readonly keys: boolean }): void;
  leases(result: LeasesResult): void;
  memberList(result: MemberListResult): void;
  /** `name` is the new member's name. */
  memberAdd(result: MemberAddResult, options: { readonly name: string; readonly peerUrls: string }): void;
  memberChanged(change: MemberChanged, id: bigint, result: MemberListResult): void;
  moveLeader(leaders: { readonly from: bigint; readonly to: bigint }): void;
  downgrade(action: DowngradeAction, result: DowngradeResult): void;
  /** The header is absent if several responses were combined. */
  alarms(result: Pick<AlarmsResult, "alarms"> & Partial<AlarmsResult>): void;
  endpointHealth(list: readonly EndpointHealth[]): void;
  endpointStatus(list: readonly EndpointStatus[]): void;
  endpointHash(list: readonly EndpointHash[]): void;
}

/** The results of `auth`, `user` and `role`. */
export interface AuthFormat {
  authStatus(result: AuthStatusResult): void;
  /** Only `simple` prints `sentence`. The other formats print the header. */
  authChanged(result: AuthChangeResult, sentence: string | Uint8Array): void;
  userGet(name: string, roles: NamesResult): void;
  userList(result: NamesResult): void;
  roleGet(name: string, result: RoleResult): void;
  roleList(result: NamesResult): void;
}

export interface FormatOptions {
  readonly out: (chunk: string | Uint8Array) => void;
  /** Ids (and, in `simple`, keys and values) in hexadecimal. */
  readonly hex: boolean;
  /** Long table cells are truncated on a terminal. */
  readonly isTerminal: boolean;
}

/** Formats a lease ID as 16 hexadecimal digits. */
export function leaseHex(id: bigint): string {
  return BigInt.asUintN(64, id).toString(16).padStart(16, "0");
}

/** Writes one response of a transaction as the matching verb would. */
export function writeResponse(
  format: Pick<Format, "get" | "put" | "del" | "txn">,
  result: OperationResult,
): void {
  switch (result.kind) {
    case "range":
      format.get(result, { valueOnly: false });
      break;
    case "put":
      format.put(result);
      break;
    case "delete":
      format.del(result);
      break;
    case "txn":
      format.txn(result);
      break;
    default:
      result satisfies never;
  }
}
