import { createHash } from "node:crypto";
import { type FileHandle, open, rename, rm } from "node:fs/promises";
import { dirname } from "node:path";
import { errorCode, errorMessage } from "../../../base/errors.ts";
import { nodeDisk, writeAll } from "../../../base/fs/node-disk.ts";
import { HASH_BYTES, hasHash } from "../../../store/backup/snapshot-hash.ts";
import { callWithRetries } from "../../../store/client/call.ts";
import { callContextOf, type StoreClientOptions } from "../../../store/client/client.ts";
import type { Method } from "../../../store/client/method.ts";
import { SnapshotRequest, SnapshotResponse } from "../../../store/proto/gen/rpc.ts";
import type { Session } from "../../cli/session.ts";
import { CommandFailed } from "../../errors.ts";
import { parseDuration } from "../../format/go-text.ts";

/** `snapshot save`. Writes to a temporary file and renames it once it's verified and synced. */
export async function save(
  session: Session,
  { path, hasDeadline }: { readonly path: string; readonly hasDeadline: () => boolean },
): Promise<void> {
  const { io, options, signal } = session;
  const client = await session.clientOptions();
  if (client.endpoints.length !== 1) {
    throw new CommandFailed(
      `snapshot must be requested to one selected node, not multiple [${client.endpoints.join(" ")}]`,
    );
  }
  const deadlines = hasDeadline()
    ? [AbortSignal.timeout(Math.ceil(parseDuration(options.commandTimeout)))]
    : [];
  const part = `${path}.part`;
  await using file = await open(part, "w", 0o600).catch((error: unknown) => {
    throw new CommandFailed(`could not open ${part} (${errorMessage(error)})`);
  });
  try {
    const ending = AbortSignal.any([signal, ...deadlines]);
    const version = await fetchSnapshot(client, (chunks) => receive(chunks, file), { signal: ending });
    await file.sync();
    await rename(part, path);
    await nodeDisk.syncFolder(dirname(path)).catch((error: unknown) => {
      // A drop folder for backups can be writable but not readable.
      if (errorCode(error) !== "EACCES") throw error;
    });
    io.out(`Snapshot saved at ${path}\n${version === "" ? "" : `Server version ${version}\n`}`);
  } catch (error) {
    await rm(part, { force: true });
    throw deadlines.some(({ aborted }) => aborted) ? new CommandFailed("context deadline exceeded") : error;
  }
}

/** Overwrites the file and verifies the checksum. Returns the server's version. */
async function receive(chunks: AsyncIterable<SnapshotResponse>, file: FileHandle): Promise<string> {
  await file.truncate(0);
  const hash = createHash("sha256");
  /** The trailing bytes so far. At the end of the stream they are the checksum. */
  let end = Buffer.alloc(0);
  let bytes = 0;
  let version = "";
  for await (const chunk of chunks) {
    await writeAll(file, [chunk.blob], bytes);
    bytes += chunk.blob.length;
    const unhashed = Buffer.concat([end, chunk.blob]);
    hash.update(unhashed.subarray(0, -HASH_BYTES));
    end = unhashed.subarray(-HASH_BYTES);
    version ||= chunk.version;
  }
  if (!hasHash(bytes)) throw new CommandFailed(`sha256 checksum not found [bytes: ${bytes}]`);
  const [expected, found] = [end.toString("hex"), hash.digest("hex")];
  if (found !== expected)
    throw new CommandFailed(`the received snapshot is corrupt: expected sha256 ${expected}, got ${found}`);
  return version;
}

const SNAPSHOT: Method<SnapshotRequest, SnapshotResponse> = {
  path: "/etcdserverpb.Maintenance/Snapshot",
  serialize: (message) => SnapshotRequest.encode(message).finish(),
  deserialize: (bytes) => SnapshotResponse.decode(bytes),
};

/**
 * Streams a member's snapshot over a dedicated connection, with backpressure and no timeout. A retry calls `receive`
 * again from the first chunk. Throws ClientError, the signal's reason, or what `receive` throws.
 */
async function fetchSnapshot<Result>(
  options: StoreClientOptions,
  receive: (chunks: AsyncIterable<SnapshotResponse>) => Promise<Result>,
  { signal }: { readonly signal: AbortSignal },
): Promise<Result> {
  const context = callContextOf(options);
  const plan = { what: "fetch a snapshot", repeatable: true, signal };
  try {
    return await callWithRetries(context, plan, async ({ connection, metadata }) => {
      signal.throwIfAborted();
      const call = connection.stream(SNAPSHOT, metadata);
      const cancel = () => call.cancel();
      // grpc-js emits an error once, possibly before the first read, and then ends the stream normally.
      let failure: unknown;
      call.on("error", (error) => {
        failure = error;
      });
      const chunks = async function* (): AsyncGenerator<SnapshotResponse> {
        yield* call;
        if (failure !== undefined) throw failure;
      };
      signal.addEventListener("abort", cancel, { once: true });
      try {
        call.end({});
        return await receive(chunks());
      } finally {
        signal.removeEventListener("abort", cancel);
        cancel();
      }
    });
  } finally {
    context.connections.close();
  }
}
