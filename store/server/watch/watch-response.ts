import { varintBytes } from "../../proto/varint.ts";
import type { EventBatch } from "../../watch/types.ts";
import type { ResponseHeaders } from "../rpc/response-header.ts";

/** Tag of WatchResponse.events (field 11, length-delimited). */
const EVENTS_TAG = 0x5a;

/** Error messages of etcd's mvcc package, which clients match on. */
export const DUPLICATE_ID = "mvcc: duplicate watch ID provided on the WatchStream";
export const EMPTY_RANGE = "mvcc: watcher range is empty";

/** The fields of a WatchResponse (rpc.proto). */
export interface WatchNotice {
  readonly watchId: number;
  readonly revision: number;
  readonly created?: boolean;
  readonly canceled?: boolean;
  readonly compactRevision?: number;
  readonly cancelReason?: string;
  readonly fragment?: boolean;
  readonly complete?: boolean;
  /** Marshalled `mvccpb.Event` messages. */
  readonly events?: readonly Uint8Array[];
}

/** Encodes a WatchResponse around events that are already marshalled. The caller owns the result. */
export function encodeWatchResponse(headers: ResponseHeaders, notice: WatchNotice): Buffer {
  const fields = headers.begin(notice.revision);
  if (notice.watchId !== 0) fields.uint32(2 << 3).int64(notice.watchId);
  if (notice.created === true) fields.uint32(3 << 3).bool(true);
  if (notice.canceled === true) fields.uint32(4 << 3).bool(true);
  if (notice.compactRevision !== undefined) fields.uint32(5 << 3).int64(notice.compactRevision);
  if (notice.cancelReason !== undefined) fields.uint32((6 << 3) | 2).string(notice.cancelReason);
  if (notice.fragment === true) fields.uint32(7 << 3).bool(true);
  for (const event of notice.events ?? []) fields.uint32(EVENTS_TAG).bytes(event);
  if (notice.complete === true) fields.uint32(1000 << 3).bool(true);
  return fields.finish();
}

/** Lazily encodes one response per piece. Set `isComplete` only if the pieces cover a single revision. */
export function* encodeEvents(
  headers: ResponseHeaders,
  { watchId, isComplete }: { readonly watchId: number; readonly isComplete: boolean },
  pieces: Iterable<EventPiece>,
): Generator<Buffer> {
  for (const { revision, events, fragment } of pieces)
    yield encodeWatchResponse(headers, {
      watchId,
      revision,
      events,
      fragment,
      complete: isComplete && !fragment,
    });
}

/** The events that go into one response. */
export interface EventPiece {
  readonly revision: number;
  readonly events: readonly Uint8Array[];
  /** More events of the same revision follow. */
  readonly fragment: boolean;
}

/**
 * Splits batches into responses of about `bytesMax`. A revision is split only if `fragment` is set, and a piece has at
 * least one event. The last piece carries the revision `through`, if given.
 */
export function* splitIntoPieces(
  batches: readonly EventBatch[],
  options: { readonly bytesMax: number; readonly fragment: boolean; readonly through?: number | undefined },
): Generator<EventPiece> {
  let revision = 0;
  let events: Uint8Array[] = [];
  let bytes = 0;
  for (const batch of batches) {
    const batchBytes = eventsBytes(batch.events);
    if (events.length > 0 && bytes + batchBytes > options.bytesMax) {
      yield { revision, events, fragment: false };
      [events, bytes] = [[], 0];
    }
    revision = batch.revision;
    for (const event of batch.events) {
      const added = eventBytes(event);
      if (options.fragment && events.length > 0 && bytes + added > options.bytesMax) {
        yield { revision, events, fragment: true };
        [events, bytes] = [[], 0];
      }
      events.push(event);
      bytes += added;
    }
  }
  if (events.length > 0) yield { revision: options.through ?? revision, events, fragment: false };
}

/** The encoded size of events in a response. */
export function eventsBytes(events: readonly Uint8Array[]): number {
  return events.reduce((total, event) => total + eventBytes(event), 0);
}

function eventBytes(event: Uint8Array): number {
  return 1 + varintBytes(event.length) + event.length;
}
