import { CodedError } from "../../base/errors.ts";
import { ANONYMOUS } from "../auth/types.ts";
import { EMPTY_BYTES } from "../proto/binary-reader.ts";
import { StoreError } from "../proto/errors.ts";
import type { Entry } from "../raft/types.ts";
import { decodeEntry } from "./plain-put.ts";
import { type ApplyDeps, applyRequest } from "./request-applier.ts";
import type { Applied } from "./types.ts";

/** Marks an entry that no request waits for. */
export const NO_REQUEST_ID = 0n;

/** Applies the request in an entry. Returns the outcome, or a generator for it. Throws CodedError EUNKNOWNENTRY. */
export function applyData(entry: Entry, deps: ApplyDeps): Applied | Generator<undefined, Applied> {
  if (entry.data.length === 0) return done(NO_REQUEST_ID, deps);
  const { header, request } = decodeEntry(entry.data);
  if (request === undefined) {
    throw new CodedError(
      "EUNKNOWNENTRY",
      `Cannot apply entry ${entry.index}: it carries no request that this version knows; a newer one wrote it`,
    );
  }
  const requestId = header?.ID ?? NO_REQUEST_ID;
  try {
    const started = applyRequest(request, header ?? ANONYMOUS, deps);
    return started instanceof Uint8Array ? done(requestId, deps, started) : finish(requestId, deps, started);
  } catch (error) {
    return refused(requestId, deps, error);
  }
}

export function done(requestId: bigint, { store }: ApplyDeps, response: Uint8Array = EMPTY_BYTES): Applied {
  return { requestId, outcome: { kind: "done", revision: store.revision, response } };
}

/** Rethrows anything but a StoreError. */
export function refused(requestId: bigint, { store }: ApplyDeps, error: unknown): Applied {
  if (!(error instanceof StoreError)) throw error;
  return { requestId, outcome: { kind: "refused", revision: store.revision, error } };
}

function* finish(
  requestId: bigint,
  deps: ApplyDeps,
  steps: Generator<undefined, Buffer>,
): Generator<undefined, Applied> {
  try {
    return done(requestId, deps, yield* steps);
  } catch (error) {
    return refused(requestId, deps, error);
  }
}
