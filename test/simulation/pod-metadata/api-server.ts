import { untilAborted } from "../../../base/async/abort.ts";
import type { Clock } from "../../../base/async/clock.ts";
import { type ApiClient, ApiError } from "../../../base/kubernetes/api-client.ts";
import { apiPod } from "../../support/fakes/api-pod.ts";

/** `silent`: packets are dropped, so a new request times out, and an open watch never gets another event. */
export const API_STATES = ["healthy", "refusing", "forbidding", "silent"] as const;
type ApiState = (typeof API_STATES)[number];

const CONNECT_TIMEOUT_MS = 3_000;

/** Serves lists and watches of pods. The resource version is the number of events. */
export class ApiServer {
  readonly #clock: Clock;
  readonly #pods = new Map<string, { readonly metadata: object }>();
  readonly #events: object[] = [];
  #state: ApiState = "healthy";
  #changed = Promise.withResolvers<void>();

  constructor(clock: Clock) {
    this.#clock = clock;
  }

  become(state: ApiState): void {
    this.#state = state;
    this.#wakeWatches();
  }

  /** `parts` replace the pod's `spec` or `status`. */
  add(name: string, metadata: object, parts: object = {}): void {
    this.#pods.set(name, { ...apiPod(name, metadata), ...parts });
    this.#publish("ADDED", name);
  }

  delete(name: string): void {
    if (this.#pods.has(name)) this.#publish("DELETED", name);
    this.#pods.delete(name);
  }

  async *request(...[, query, signal]: Parameters<ApiClient>): ReturnType<ApiClient> {
    if (this.#isSilent()) {
      await this.#clock.sleep(CONNECT_TIMEOUT_MS, { signal });
      throw new Error("the request timed out");
    }
    this.#throwIfFailing();
    if (query.watch === undefined) {
      const items = [...this.#pods.values()];
      yield { metadata: { resourceVersion: String(this.#events.length) }, items };
      return;
    }
    for (let version = Number(query.resourceVersion); !this.#isSilent();) {
      this.#throwIfFailing();
      if (version < this.#events.length) yield this.#events[version++];
      else await untilAborted(this.#changed.promise, { signal });
    }
    await this.#clock.sleep(1000 * Number(query.timeoutSeconds), { signal });
    throw new Error("the watch timed out");
  }

  #isSilent(): boolean {
    return this.#state === "silent";
  }

  #throwIfFailing(): void {
    if (this.#state === "refusing") throw new Error("ECONNREFUSED");
    if (this.#state === "forbidding") throw new ApiError(403);
  }

  #publish(type: string, name: string): void {
    const resourceVersion = String(this.#events.length + 1);
    const pod = this.#pods.get(name);
    this.#events.push({ type, object: { ...pod, metadata: { ...pod?.metadata, resourceVersion } } });
    this.#wakeWatches();
  }

  #wakeWatches(): void {
    this.#changed.resolve();
    this.#changed = Promise.withResolvers();
  }
}
