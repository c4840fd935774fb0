import type { Clock } from "../../../base/clock.ts";
import type { Random } from "../../../base/random.ts";
import { untilAborted } from "../../../base/until-aborted.ts";
import type { Replica } from "../../replica/replica.ts";
import type { WatchHub } from "../../watch/types.ts";
import type { WatchGuard } from "../auth/watch-guard.ts";
import type { ResponseHeaders } from "../rpc/response-header.ts";
import type { CallContext, Handler, ServiceTable } from "../rpc/service.ts";
import { WatchStream } from "../watch-stream.ts";
import type { StepPump } from "./step-pump.ts";

export interface WatchServiceOptions {
  readonly replica: Replica;
  readonly hub: WatchHub;
  readonly guard: WatchGuard;
  readonly headers: ResponseHeaders;
  /** Moves watchers that are behind forward; kicked whenever there may be one. */
  readonly catchUp: StepPump;
  readonly clock: Clock;
  readonly random: Random;
  /** How often a watcher that asked for it and got no events is told how far it is. */
  readonly progressIntervalMs: number;
  /** Size above which a response is cut, where it may be. */
  readonly responseBytesMax: number;
  /** Bytes of responses that wait for a slow client, by stream, before its watchers are set aside. */
  readonly streamBufferBytesMax: number;
  readonly onWatchOpened?: () => void;
}

/** The service Watch (etcd rpc.proto): any number of watchers on one stream. */
export function watchService(options: WatchServiceOptions): ServiceTable {
  return new Map<string, Handler>([
    [
      "/etcdserverpb.Watch/Watch",
      {
        kind: "stream",
        call: (requests, respond, context) => {
          options.onWatchOpened?.();
          return new WatchStream(options, respond, context).serve(requests, () => cancelled(context));
        },
      },
    ],
  ]);
}

/**
 * Throws the signal's reason when the call is over. A client that has said all it wants to say goes on receiving events
 * (as in etcd; grpcurl ends its side at once).
 */
function cancelled(context: CallContext): Promise<never> {
  return untilAborted(Promise.withResolvers<never>().promise, context);
}
