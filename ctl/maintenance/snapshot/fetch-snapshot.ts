import { callWithRetries } from "../../../store/client/call.ts";
import { callContextOf, type StoreClientOptions } from "../../../store/client/client.ts";
import type { Method } from "../../../store/client/method.ts";
import { SnapshotRequest, SnapshotResponse } from "../../../store/proto/gen/rpc.ts";

const SNAPSHOT: Method<SnapshotRequest, SnapshotResponse> = {
  path: "/etcdserverpb.Maintenance/Snapshot",
  serialize: (message) => SnapshotRequest.encode(message).finish(),
  deserialize: (bytes) => SnapshotResponse.decode(bytes),
};

/**
 * Asks a member for its snapshot, over a connection of its own. The pieces come as fast as `receive` takes them, for as long as that
 * lasts. A new try calls `receive` again, from the first piece. Throws ClientError, the signal's reason, and what `receive` throws.
 */
export async function fetchSnapshot<Result>(
  options: StoreClientOptions,
  receive: (pieces: AsyncIterable<SnapshotResponse>) => Promise<Result>,
  { signal }: { readonly signal: AbortSignal },
): Promise<Result> {
  const context = callContextOf(options);
  const plan = { what: "fetch a snapshot", repeatable: true, signal };
  try {
    return await callWithRetries(context, plan, async ({ connection, metadata }) => {
      signal.throwIfAborted();
      const call = connection.stream(SNAPSHOT, metadata);
      const cancel = () => call.cancel();
      // The library tells of an error once, perhaps before anybody reads, and ends the stream as if all were well.
      let failure: unknown;
      call.on("error", (error) => {
        failure = error;
      });
      const pieces = async function* (): AsyncGenerator<SnapshotResponse> {
        yield* call;
        if (failure !== undefined) throw failure;
      };
      signal.addEventListener("abort", cancel, { once: true });
      try {
        call.end({});
        return await receive(pieces());
      } finally {
        signal.removeEventListener("abort", cancel);
        cancel();
      }
    });
  } finally {
    context.connections.close();
  }
}
