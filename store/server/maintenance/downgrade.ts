import type { Logger } from "../../../base/log/logger.ts";
import { GRPC_CODE, StoreError } from "../../proto/errors.ts";
import {
  DowngradeRequest,
  DowngradeRequest_DowngradeAction,
  DowngradeResponse,
} from "../../proto/gen/rpc.ts";
import type { Replica } from "../../replica/replica.ts";
import type { ResponseHeaders } from "../rpc/response-header.ts";
import { type CallContext, CallError, decodeRequest } from "../rpc/service.ts";
import { ETCD_MINOR_VERSION } from "../version.ts";

export interface DowngradeOptions {
  readonly replica: Pick<Replica, "readIndex"> & { readonly state: Pick<Replica["state"], "revision"> };
  readonly headers: ResponseHeaders;
  readonly logger: Logger;
}

const { VALIDATE, ENABLE, CANCEL } = DowngradeRequest_DowngradeAction;

/** The dot-separated pre-release or build identifiers, possibly empty (coreos/go-semver). */
const IDENTIFIERS = String.raw`(?:[0-9A-Za-z-]+(?:\.[0-9A-Za-z-]+)*)?`;
const VERSION = new RegExp(String.raw`^(\d+)\.(\d+)\.(\d+)(?:-${IDENTIFIERS})?(?:\+${IDENTIFIERS})?$`);
const INT64_MAX = 2n ** 63n - 1n;

/**
 * Maintenance.Downgrade (etcd v3_server.go Downgrade). We can't write any older storage format, so every target is
 * rejected with etcd's error, and no downgrade is ever in progress.
 */
export async function downgrade(
  { replica, headers, logger }: DowngradeOptions,
  bytes: Uint8Array,
  context: CallContext,
): Promise<Buffer> {
  const { action, version } = decodeRequest(DowngradeRequest, bytes);
  if (action === VALIDATE || action === ENABLE) {
    if (!isVersion(version) && !isVersion(`${version}.0`))
      throw new StoreError("WrongDowngradeVersionFormat");
    await replica.readIndex(context);
    throw new StoreError("InvalidDowngradeTargetVersion");
  }
  if (action !== CANCEL) throw new CallError(GRPC_CODE.unknown, "etcdserver: unknown method");
  // etcd reports success, and only logs that there was nothing to cancel.
  logger.warn({ reason: "etcdserver: no inflight downgrade job" }, "failed to cancel downgrade");
  const body = DowngradeResponse.encode({ header: undefined, version: clusterVersion() }).finish();
  return headers.prepend(replica.state.revision, body);
}

/** Major and minor version, such as "3.7". */
function clusterVersion(): string {
  return ETCD_MINOR_VERSION.split(".").slice(0, 2).join(".");
}

function isVersion(text: string): boolean {
  const numbers = VERSION.exec(text)?.slice(1) ?? [];
  return numbers.length === 3 && numbers.every((number) => BigInt(number) <= INT64_MAX);
}
