import { varintBytes } from "../../proto/varint.ts";
import type { EventBatch } from "../../watch/types.ts";
import type { ResponseHeaders } from "../rpc/response-header.ts";

/** Key byte of WatchResponse.events (field 11, length-delimited). */
const EVENTS_TAG = 0x5a;

/** What a WatchResponse says beside its events (rpc.proto WatchResponse). */
export interface WatchNotice {
  readonly watchId: number;
  /** For the header. */
  readonly revision: number;
  readonly created?: boolean;
  readonly canceled?: boolean;
  readonly compactRevision?: number;
  readonly cancelReason?: string;
  readonly fragment?: boolean;
  readonly complete?: boolean;
  /** Marshalled `mvccpb.Event` each. */
  readonly events?: readonly Uint8Array[];
}

/** A marshalled WatchResponse, spliced from events that are marshalled already. The result is the caller's. */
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

/** A response for each piece. It is marshalled when it is taken. `isComplete`: only of the pieces of one revision. */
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

/** The part of a watcher's events that goes into one response. */
export interface EventPiece {
  readonly revision: number;
  readonly events: readonly Uint8Array[];
  /** More of the same revision follows. */
  readonly fragment: boolean;
}

/**
 * Cuts batches into responses of about `bytesMax`: between revisions always, inside one only with `fragment`, where a piece
 * holds at least one event. The last piece names the revision `through`, if that is given.
 */
export function* cutIntoPieces(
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

/** Bytes that events take in a response. */
export function eventsBytes(events: readonly Uint8Array[]): number {
  return events.reduce((total, event) => total + eventBytes(event), 0);
}

function eventBytes(event: Uint8Array): number {
  return 1 + varintBytes(event.length) + event.length;
}
