import { GRPC_CODE, StoreError } from "../../proto/errors.ts";
import { CallError, type Handler, type ServiceTable } from "../rpc/service.ts";
import type { ConcurrencyOptions, Method } from "./queue.ts";

/** The Lock and Election services, loaded on first use. */
export function concurrencyServices(options: ConcurrencyOptions): ServiceTable {
  const lock = () => import("./lock.ts");
  const election = () => import("./election.ts");
  const unary = <Name extends string>(
    load: () => Promise<Record<NoInfer<Name>, Method>>,
    name: Name,
  ): Handler => ({
    kind: "unary",
    call: async (bytes, context) => (await load())[name](bytes, context, options).catch(asUnknown),
  });
  return new Map<string, Handler>([
    ["/v3lockpb.Lock/Lock", unary(lock, "lock")],
    ["/v3lockpb.Lock/Unlock", unary(lock, "unlock")],
    ["/v3electionpb.Election/Campaign", unary(election, "campaign")],
    ["/v3electionpb.Election/Proclaim", unary(election, "proclaim")],
    ["/v3electionpb.Election/Leader", unary(election, "leader")],
    ["/v3electionpb.Election/Resign", unary(election, "resign")],
    [
      "/v3electionpb.Election/Observe",
      {
        kind: "stream",
        call: async (requests, respond, context) =>
          (await election()).observe({ requests, respond, context }, options).catch(asUnknown),
      },
    ],
  ]);
}

/**
 * In these services etcd keeps an error's message but reports code UNKNOWN. We do the same, except for UNAVAILABLE, so
 * that clients fail over to another member.
 */
function asUnknown(error: unknown): never {
  if (!(error instanceof StoreError) || error.grpcCode === GRPC_CODE.unavailable) throw error;
  throw new CallError(GRPC_CODE.unknown, error.message);
}
