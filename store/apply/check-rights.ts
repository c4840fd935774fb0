import type { Permit } from "../auth/permit.ts";
import type { PlainPut, RaftRequest } from "./types.ts";

/**
 * Throws StoreError unless the proposer of an entry may ask for it now. Every member decides the same, because rights change by
 * the same log. A new kind of entry does not compile until it has a case here.
 */
export function checkRights(request: RaftRequest | PlainPut, permit: Permit): void {
  switch (request.$case) {
    case "plainPut": {
      const start = request.bytes.toString("latin1", request.keyStart, request.keyEnd);
      permit.checkKeys("write", { start, end: undefined, single: true });
      break;
    }
    case "put":
      permit.checkPut(request.value);
      break;
    case "deleteRange":
      permit.checkDelete(request.value);
      break;
    case "txn":
      permit.checkTxn(request.value);
      break;
    case "leaseGrant":
      permit.checkLogin();
      break;
    case "leaseRevoke":
      permit.checkLease("write", request.value.ID);
      break;
    case "compaction":
    case "alarm":
    case "authEnable":
    case "authDisable":
    case "authUserAdd":
    case "authUserDelete":
    case "authUserChangePassword":
    case "authUserGrantRole":
    case "authUserRevokeRole":
    case "authRoleAdd":
    case "authRoleDelete":
    case "authRoleGrantPermission":
    case "authRoleRevokePermission":
      permit.checkRoot();
      break;
    // No client can propose these.
    case "authenticate":
    case "leaseCheckpoint":
    case "clusterMemberAttrSet":
      break;
    default:
      request satisfies never;
  }
}
