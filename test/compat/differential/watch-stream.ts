import type { WatchResponse } from "../../../store/proto/gen/rpc.ts";
import { normalizeTerm } from "./allowances.ts";
import type { Connection, OpenCall } from "./connection.ts";
import { encodeRequest } from "./methods.ts";

const WHOLE_STREAM = -1;
const watchRequest = ($case: string, value: object) =>
  encodeRequest("Watch", { requestUnion: { $case, value } });

/** A watch stream to one store. Responses are queued by kind, because etcd does not order the kinds. */
export class WatchStream {
  /** Events and compaction notices by watch ID. The caller removes them after comparing. */
  readonly deliveries = new Map<number, WatchResponse[]>();
  /** Watches that the store has canceled with a reason. */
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

  /** The watch must exist on this stream. */
  cancel(watchId: number): Promise<WatchResponse> {
    this.#call.send(watchRequest("cancelRequest", { watchId }));
    return this.until(() => this.#replies.shift());
  }

  /** Sends a request that should be ignored, and returns any response. Rejected creates act as barriers. */
  async expectNoResponse($case: string, value: object): Promise<(WatchResponse | undefined)[]> {
    await this.create({ startRevision: -1 });
    this.#progress = undefined;
    this.#call.send(watchRequest($case, value));
    return [await this.create({ startRevision: -1 }), this.#progress];
  }

  /** Requests progress until the store reports `revision`. All events up to it have then arrived. */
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

  /** Has no timeout: the round limits the duration of each operation. */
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
    // Ignore per-watch progress notifications. They are periodic, and occur only if a round takes ten minutes.
    else if (response.events.length > 0 || canceled)
      this.deliveries.set(watchId, [...(this.deliveries.get(watchId) ?? []), response]);
    this.#onChange?.();
  }
}
