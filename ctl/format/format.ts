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

/** One answer of a watch. */
export interface WatchAnswer {
  readonly header: Header;
  readonly events: readonly WatchEvent[];
  /** Not 0: the store ended the watch, the oldest revision it keeps is this. */
  readonly compactRevision: number;
  /** The store has not taken the watch. */
  readonly isRefused?: boolean;
}

export interface EndpointHealth {
  readonly endpoint: string;
  readonly healthy: boolean;
  readonly tookMs: number;
  /** Empty: none. */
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

/** What was done to a member, in etcdctl's words. */
export type MemberChanged = "removed from" | "updated in" | "promoted in";

/** What etcdctl prints where its client has made up an answer. */
export const NO_HEADER: Header = { clusterId: 0n, memberId: 0n, revision: 0, raftTerm: 0 };

export const FORMATS = ["simple", "json", "fields", "table", "protobuf"] as const;
export type FormatName = (typeof FORMATS)[number];

/** One way to write results, byte for byte as etcdctl does where it has the verb. */
export interface Format extends AuthFormat {
  get(result: RangeResult, options: { readonly valueOnly: boolean }): void;
  put(result: PutResult): void;
  del(result: DeleteResult): void;
  txn(result: TxnResult): void;
  watch(answer: WatchAnswer): void;
  grant(result: LeaseGrantResult): void;
  revoke(id: bigint, result: LeaseRevokeResult): void;
  keepAlive(result: LeaseKeepAliveResult): void;
  timeToLive(result: LeaseTimeToLiveResult, options: { readonly keys: boolean }): void;
  leases(result: LeasesResult): void;
  memberList(result: MemberListResult): void;
  /** `name`: what the new member is to be called. */
  memberAdd(result: MemberAddResult, options: { readonly name: string; readonly peerUrls: string }): void;
  memberChanged(change: MemberChanged, id: bigint, result: MemberListResult): void;
  moveLeader(leaders: { readonly from: bigint; readonly to: bigint }): void;
  downgrade(action: DowngradeAction, result: DowngradeResult): void;
  /** Without a header: of several answers. */
  alarms(result: Pick<AlarmsResult, "alarms"> & Partial<AlarmsResult>): void;
  endpointHealth(list: readonly EndpointHealth[]): void;
  endpointStatus(list: readonly EndpointStatus[]): void;
  endpointHash(list: readonly EndpointHash[]): void;
}

/** The results of `auth`, `user` and `role`. */
export interface AuthFormat {
  authStatus(result: AuthStatusResult): void;
  /** `sentence`: what was done, for people. The other formats have only the header. */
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
  /** Tables for a screen: long cells are cut. */
  readonly isTerminal: boolean;
}

/** A lease id as people write it: 16 hexadecimal digits. */
export function leaseHex(id: bigint): string {
  return BigInt.asUintN(64, id).toString(16).padStart(16, "0");
}

/** Writes the answer to one operation of a transaction as the verb's own answer is written. */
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
