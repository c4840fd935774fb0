import type { Clock } from "../../../base/async/clock.ts";
import { StoreError } from "../../proto/errors.ts";
import { type Event, Event_EventType } from "../../proto/gen/kv.ts";
import { type Change, isHiddenFrom, watchedRemoval, writeChange } from "./core/change.ts";
import { changeJson } from "./core/json.ts";
import type { Wait } from "./core/key-request.ts";
import { decodeNode, nodeKey, REMOVAL_KEY, subtreeSpan } from "./core/layout.ts";
import { V2Error } from "./core/v2-error.ts";
import type { Tree } from "./tree.ts";

export interface WaitOptions {
  readonly tree: Tree;
  readonly clock: Pick<Clock, "wallMs">;
  readonly state: { readonly compactRevision: number };
}

/**
 * Checks permissions and waitIndex, and returns the current revision and the response lines. If the watch fails, the
 * lines end early, and the client gets the error when it retries. Throws V2Error and StoreError.
 */
export async function openWait(
  request: Wait,
  options: WaitOptions,
): Promise<{ readonly revision: number; readonly lines: AsyncIterable<string> }> {
  const { revision } = await options.tree.read([], { isLocal: true });
  const from = request.waitIndex || revision + 1;
  // The event at the compact revision itself has no previous value any more.
  const oldest = options.state.compactRevision + 1;
  if (from < oldest)
    throw new V2Error(
      "HistoryCleared",
      `the requested history has been cleared [${oldest}/${from}]`,
      revision,
    );
  return { revision, lines: linesFrom(from, request, options) };
}

async function* linesFrom(
  startRevision: number,
  request: Wait,
  options: WaitOptions,
): AsyncGenerator<string> {
  const { path, isRecursive, isStream } = request;
  const span = isRecursive ? subtreeSpan(path) : { key: nodeKey(path) };
  try {
    const responses = await options.tree.asUser(async (calls) =>
      calls.watch({ ...span, startRevision, prevKv: true }),
    );
    for await (const response of responses) {
      for (const events of Map.groupBy(response.events, ({ kv }) => kv?.modRevision).values()) {
        const change = await changeOf(events, options);
        if (change === undefined || isHiddenFrom(path, change.node)) continue;
        yield changeJson(change);
        if (!isStream) return;
      }
    }
  } catch (error) {
    if (!(error instanceof StoreError)) throw error;
  }
}

/** The change for one revision's events. Undefined for a refresh, or if only ancestor directories were created. */
async function changeOf(events: readonly Event[], { tree, clock }: WaitOptions): Promise<Change | undefined> {
  for (const { type, kv, prevKv } of events) {
    if (kv === undefined) continue;
    const revision = kv.modRevision;
    const previous = prevKv && decodeNode(prevKv);
    if (type === Event_EventType.DELETE) {
      if (previous === undefined) throw new StoreError("Compacted");
      const { found } = await tree.read([{ key: REMOVAL_KEY, revision }], { isLocal: true });
      return watchedRemoval(previous, { tombstone: found[0]?.[0], revision, nowMs: clock.wallMs() });
    }
    const node = decodeNode(kv);
    if (node.event === undefined) continue;
    if (previous === undefined && kv.version > 1) throw new StoreError("Compacted");
    return writeChange({ ...node.event, revision, path: node.path, record: node, previous });
  }
  return undefined;
}
