import { invariant } from "../../../base/invariant.ts";
import { StoreError } from "../../proto/errors.ts";
import { type Member, MemberListResponse } from "../../proto/gen/rpc.ts";
import { idText } from "../../raft/id-text.ts";
import type { Replica } from "../../replica/replica.ts";
import type { ServiceTable } from "../rpc/service.ts";
import { type HttpResponse, JSON_TYPE } from "../transport/http/exchange.ts";
import { type AsUser, isAuthError } from "./basic-auth.ts";

export interface MembersOptions {
  readonly table: ServiceTable;
  readonly replica: Pick<Replica, "status">;
  readonly asUser: AsUser;
}

/** Handles GET /v2/members and /v2/machines, which clients call first to discover the cluster's endpoints. */
export async function handleMembers(
  path: string,
  { table, replica, asUser }: MembersOptions,
): Promise<HttpResponse> {
  const handler = table.get("/etcdserverpb.Cluster/MemberList");
  invariant(handler?.kind === "unary", "the table has the method MemberList");
  let members: readonly Member[];
  try {
    ({ members } = MemberListResponse.decode(
      await asUser(({ caller }) => handler.call(Buffer.alloc(0), caller)),
    ));
  } catch (error) {
    if (!(error instanceof StoreError)) throw error;
    return isAuthError(error) ? refusal(401, "Insufficient credentials") : refusal(500, error.message);
  }
  switch (path) {
    case "/v2/machines": {
      const urls = members.flatMap(({ clientURLs }) => clientURLs);
      return { status: 200, type: "text/plain; charset=utf-8", body: urls.sort().join(", ") };
    }
    case "/v2/members":
    case "/v2/members/":
      return found({ members: members.map(fieldsOf) });
    case "/v2/members/leader": {
      const leader = members.find(({ ID }) => ID === replica.status.leader);
      return leader === undefined ? refusal(503, "During election") : found(fieldsOf(leader));
    }
    default:
      return refusal(404, "Not found");
  }
}

function fieldsOf({ ID, name, peerURLs, clientURLs }: Member): object {
  return { id: idText(ID), name, peerURLs, clientURLs };
}

function found(fields: object): HttpResponse {
  return { status: 200, type: JSON_TYPE, body: `${JSON.stringify(fields)}\n` };
}

function refusal(status: number, message: string): HttpResponse {
  return { status, type: JSON_TYPE, body: JSON.stringify({ message }) };
}
