import type {
  DeleteResult,
  Header,
  MemberInfo,
  MemberListResult,
  OperationResult,
  RangeResult,
  TxnResult,
} from "../../store/client/types.ts";
import { Permission_Type } from "../../store/proto/gen/auth.ts";
import { Event_EventType } from "../../store/proto/gen/kv.ts";
import {
  AlarmResponse,
  AlarmType,
  AuthRoleGetResponse,
  AuthRoleListResponse,
  AuthStatusResponse,
  AuthUserAddResponse,
  AuthUserGetResponse,
  AuthUserListResponse,
  DeleteRangeResponse,
  DowngradeResponse,
  LeaseRevokeResponse,
  type Member,
  MemberAddResponse,
  MemberListResponse,
  PutResponse,
  RangeResponse,
  ResponseHeader,
  type ResponseOp,
  TxnResponse,
  WatchResponse,
} from "../../store/proto/gen/rpc.ts";
import type { AuthFormat, Format, FormatOptions } from "./format.ts";

type Write = (encoded: { finish(): Uint8Array }) => void;

/** The `protobuf` format: rpc.proto messages without delimiters. `endpoint` doesn't support it. */
export function protobufFormat({ out }: Pick<FormatOptions, "out">): Omit<Format, `endpoint${string}`> {
  const write: Write = (encoded) => out(Buffer.from(encoded.finish()));
  // For most lease responses etcdctl writes only the header.
  const header = (result: { readonly header: Header }) => write(ResponseHeader.encode(result.header));
  const members = (result: MemberListResult) => write(MemberListResponse.encode(membersMessage(result)));
  return {
    ...authProtobuf(write),
    get: (result) => write(RangeResponse.encode(rangeMessage(result))),
    put: (result) => write(PutResponse.encode(result)),
    del: (result) => write(DeleteRangeResponse.encode(deleteMessage(result))),
    txn: (result) => write(TxnResponse.encode(txnMessage(result))),
    watch: (result) => {
      const events = result.events.map((event) => ({
        ...event,
        type: Event_EventType[event.type === "put" ? "PUT" : "DELETE"],
      }));
      const canceled = result.compactRevision > 0 || result.isRefused === true;
      write(
        WatchResponse.encode({
          ...result,
          events,
          canceled,
          watchId: 0,
          created: false,
          cancelReason: "",
          fragment: false,
        }),
      );
    },
    grant: header,
    revoke: (_, result) => write(LeaseRevokeResponse.encode(result)),
    keepAlive: header,
    timeToLive: header,
    leases: header,
    memberList: members,
    memberAdd: (result) =>
      write(MemberAddResponse.encode({ ...membersMessage(result), member: memberMessage(result.member) })),
    // These responses have the same fields as MemberListResponse.
    memberChanged: (_, __, result) => members(result),
    // This response has no fields, not even a header.
    moveLeader: () => undefined,
    downgrade: (_, result) => write(DowngradeResponse.encode(result)),
    alarms: (result) => {
      const alarms = result.alarms.map(({ memberId, type }) => ({
        memberID: memberId,
        alarm: AlarmType[type],
      }));
      write(AlarmResponse.encode({ header: result.header, alarms }));
    },
  };
}

function authProtobuf(write: Write): AuthFormat {
  return {
    authStatus: (result) => write(AuthStatusResponse.encode(result)),
    // All responses to auth changes have only a header.
    authChanged: (result) => write(AuthUserAddResponse.encode(result)),
    userGet: (_, { header, names }) => write(AuthUserGetResponse.encode({ header, roles: [...names] })),
    userList: ({ header, names }) => write(AuthUserListResponse.encode({ header, users: [...names] })),
    roleGet: (_, { header, permissions }) => {
      const perm = permissions.map(({ type, ...range }) => ({ ...range, permType: Permission_Type[type] }));
      write(AuthRoleGetResponse.encode({ header, perm }));
    },
    roleList: ({ header, names }) => write(AuthRoleListResponse.encode({ header, roles: [...names] })),
  };
}

function rangeMessage(result: RangeResult): RangeResponse {
  return { ...result, kvs: [...result.kvs] };
}

function deleteMessage(result: DeleteResult): DeleteRangeResponse {
  return { ...result, prevKvs: [...result.prevKvs] };
}

function txnMessage(result: TxnResult): TxnResponse {
  return { ...result, responses: result.responses.map((one) => ({ response: operationMessage(one) })) };
}

function operationMessage(result: OperationResult): ResponseOp["response"] {
  switch (result.kind) {
    case "range":
      return { $case: "responseRange", value: rangeMessage(result) };
    case "put":
      return { $case: "responsePut", value: result };
    case "delete":
      return { $case: "responseDeleteRange", value: deleteMessage(result) };
    case "txn":
      return { $case: "responseTxn", value: txnMessage(result) };
    default:
      return result satisfies never;
  }
}

function membersMessage({ header, members }: MemberListResult): MemberListResponse {
  return { header, members: members.map(memberMessage) };
}

function memberMessage({ id, name, peerUrls, clientUrls, isLearner }: MemberInfo): Member {
  return { ID: id, name, peerURLs: [...peerUrls], clientURLs: [...clientUrls], isLearner };
}
