import type { Authorizer } from "../auth/authorizer.ts";
import type { PlainPut, RaftRequest } from "./types.ts";

/**
 * Throws StoreError unless the proposer is authorized for the request. All members agree, because permissions change
 * through the same log. The switch is exhaustive, so a new request type won't compile without a case.
 */
export function checkPermissions(request: RaftRequest | PlainPut, authorizer: Authorizer): void {
  switch (request.$case) {
    case "plainPut": {
      const start = request.bytes.toString("latin1", request.keyStart, request.keyEnd);
      authorizer.checkKeys("write", { start, end: undefined, single: true });
      break;
    }
    case "put":
      authorizer.checkPut(request.value);
      break;
    case "deleteRange":
      authorizer.checkDelete(request.value);
      break;
    case "txn":
      authorizer.checkTxn(request.value);
      break;
    case "leaseGrant":
      authorizer.checkLogin();
      break;
    case "leaseRevoke":
      authorizer.checkLease("write", request.value.ID);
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
      authorizer.checkRoot();
      break;
    // Clients can't propose these directly.
    case "authenticate":
    case "leaseCheckpoint":
    case "clusterMemberAttrSet":
      break;
    default:
      request satisfies never;
  }
}
