import { StoreError } from "../../proto/errors.ts";
import { RangeRequest } from "../../proto/gen/rpc.ts";
import type { Replica } from "../../replica/replica.ts";
import { decodeRequest, type Handler, type ServiceTable, type UnaryHandler } from "./service.ts";

const STATUS = "/etcdserverpb.Maintenance/Status";
const SNAPSHOT = "/etcdserverpb.Maintenance/Snapshot";
const RANGE = "/etcdserverpb.KV/Range";

/**
 * Interceptor that makes a learner reject everything except Status, Snapshot and serializable reads (etcd
 * v3rpc/interceptor.go).
 */
export function refuseLearner(
  table: ServiceTable,
  replica: Pick<Replica, "memberId"> & { readonly state: Pick<Replica["state"], "members"> },
): ServiceTable {
  const isLearner = () =>
    replica.state.members.some((member) => member.isLearner && member.id === replica.memberId);
  return new Map([...table].map(([path, handler]) => [path, checked(path, handler, isLearner)]));
}

function checked(path: string, handler: Handler, isLearner: () => boolean): Handler {
  const isRefused = (request?: Uint8Array) => isLearner() && !isSupported(path, request);
  const refuse = () => Promise.reject(new StoreError("NotSupportedForLearner"));
  if (handler.kind === "unary") {
    const { call } = handler;
    const asLearner: UnaryHandler = async (request, context) =>
      isRefused(request) ? refuse() : call(request, context);
    return { kind: "unary", call: (request, context) => (isLearner() ? asLearner : call)(request, context) };
  }
  const { call } = handler;
  return {
    kind: "stream",
    call: (requests, respond, context) => (isRefused() ? refuse() : call(requests, respond, context)),
  };
}

function isSupported(path: string, request: Uint8Array | undefined): boolean {
  if (path === STATUS || path === SNAPSHOT) return true;
  return path === RANGE && request !== undefined && decodeRequest(RangeRequest, request).serializable;
}
