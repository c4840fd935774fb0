import { StoreError } from "../../proto/errors.ts";
import { NONE } from "../../raft/types.ts";
import type { Replica } from "../../replica/replica.ts";
import type { LeaderLoss } from "../leader-loss.ts";
import type { CallContext, Handler, ServiceTable, StreamHandler } from "./service.ts";
import { StoppableCall } from "./stoppable-call.ts";

/** Metadata with which a client says that it wants no answer from a member without a leader (etcd rpctypes). */
const METADATA_KEY = "hasleader";

export interface RequireLeaderOptions {
  readonly replica: Pick<Replica, "status">;
  readonly leaderLoss: Pick<LeaderLoss, "onLost">;
}

/**
 * The same table, where a call that requires a leader is refused with NoLeader while this member knows none, and where a
 * stream that does ends with NoLeader once the leader is lost: its client finds another member. Other streams go on.
 */
export function requireLeader(table: ServiceTable, options: RequireLeaderOptions): ServiceTable {
  return new Map([...table].map(([path, handler]) => [path, checked(handler, options)]));
}

function checked(handler: Handler, options: RequireLeaderOptions): Handler {
  const isRequired = ({ metadata }: CallContext) => metadata.get(METADATA_KEY) === "true";
  const isRefused = (context: CallContext) => isRequired(context) && options.replica.status.leader === NONE;
  const refuse = () => Promise.reject(new StoreError("NoLeader"));
  if (handler.kind === "unary") {
    const { call } = handler;
    return {
      kind: "unary",
      call: (request, context) => (isRefused(context) ? refuse() : call(request, context)),
    };
  }
  const { call } = handler;
  const led = whileLed(call, options);
  return {
    kind: "stream",
    call: (requests, respond, context) =>
      isRefused(context) ? refuse() : (isRequired(context) ? led : call)(requests, respond, context),
  };
}

function whileLed(call: StreamHandler, { leaderLoss }: RequireLeaderOptions): StreamHandler {
  const led: StreamHandler = (requests, respond, context) => {
    const running = call(requests, respond, context);
    const forget = leaderLoss.onLost(() => context.stop?.(new StoreError("NoLeader")));
    running.then(forget, forget);
    return running;
  };
  return (requests, respond, context) => {
    if (context.stop !== undefined) return led(requests, respond, context);
    const stoppable = new StoppableCall(requests, context);
    return led(stoppable, respond, stoppable).finally(() => stoppable.close());
  };
}
