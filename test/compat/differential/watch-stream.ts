import type { WatchResponse } from "../../../store/proto/gen/rpc.ts";
import { normalizeTerm } from "./allowances.ts";
import type { Connection, OpenCall } from "./connection.ts";
import { encodeRequest } from "./methods.ts";

const WHOLE_STREAM = -1;
const watchRequest = ($case: string, value: object) =>
  encodeRequest("Watch", { requestUnion: { $case, value } });

/** One watch stream to one store. It sorts what arrives, because etcd keeps no order between the kinds. */
export class WatchStream {
  /** Events, and the notice of a compaction. Whoever has compared them takes them out. */
  readonly deliveries = new Map<number, WatchResponse[]>();
  /** Watches that the store has ended with a reason. */
  readonly ended: WatchResponse[] = [];
  readonly #call: OpenCall;
  readonly #replies: WatchResponse[] = [];
  #progress: WatchResponse | undefined;
  #closedText: string | undefined;
  #onChange: (() => void) | undefined;

  constructor(connection: Connection, token: string | undefined) {
    this.#call = connection.open("Watch", token, (message) => this.#take(message as WatchResponse));
    void this.#call.ended.then(({ code, text }) => {
      this.#closedText = `The watch stream has ended with status ${code}: ${text}`;
      this.#onChange?.();
    });
  }

  create(request: object): Promise<WatchResponse> {
    this.#call.send(watchRequest("createRequest", request));
    return this.until(() => this.#replies.shift());
  }

  /** For a watch that the stream has. */
  cancel(watchId: number): Promise<WatchResponse> {
    this.#call.send(watchRequest("cancelRequest", { watchId }));
    return this.until(() => this.#replies.shift());
  }

  /** Sends a request that should get no answer, and gives what came all the same. A refused watch marks the end of the wait. */
  async expectNoResponse($case: string, value: object): Promise<(WatchResponse | undefined)[]> {
    await this.create({ startRevision: -1 });
    this.#progress = undefined;
    this.#call.send(watchRequest($case, value));
    return [await this.create({ startRevision: -1 }), this.#progress];
  }

  /** Asks for progress until the store has reached `revision`. All events up to there have then arrived. */
  async progress(revision: number, options: { readonly againAfterMs: number }): Promise<WatchResponse> {
    const requestProgress = () => this.#call.send(watchRequest("progressRequest", {}));
    this.#progress = undefined;
    requestProgress();
    const timer = setInterval(requestProgress, options.againAfterMs);
    try {
      return await this.until(() =>
        (this.#progress?.header?.revision ?? 0) >= revision ? this.#progress : undefined,
      );
    } finally {
      clearInterval(timer);
    }
  }

  /** The round's limit for one operation ends a wait in vain. */
  async until<T>(find: () => T | undefined): Promise<T> {
    for (;;) {
      const found = find();
      if (found !== undefined) return found;
      if (this.#closedText !== undefined) throw new Error(this.#closedText);
      await new Promise<void>((resolve) => {
        this.#onChange = resolve;
      });
    }
  }

  close(): void {
    this.#call.cancel();
  }

  #take(response: WatchResponse): void {
    const { watchId, created, canceled, compactRevision, cancelReason } = response;
    normalizeTerm(response);
    if (created || (canceled && compactRevision === 0 && cancelReason === "")) this.#replies.push(response);
    else if (cancelReason !== "") this.ended.push(response);
    else if (watchId === WHOLE_STREAM) this.#progress = response;
    // A notice of progress for one watch comes by the clock, and only in a round that takes ten minutes.
    else if (response.events.length > 0 || canceled)
      this.deliveries.set(watchId, [...(this.deliveries.get(watchId) ?? []), response]);
    this.#onChange?.();
  }
}
