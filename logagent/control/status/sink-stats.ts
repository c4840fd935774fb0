import type { Clock } from "../../../base/async/clock.ts";
import { DEFAULT_SINK, qualifiedTopic } from "../../../conf/collect/sink-names.ts";
import type { SinkObserver } from "../../outputs/options.ts";
import { Throttling } from "./throttling.ts";

/** The number of failed deliveries for one topic and error code. */
export interface SinkErrors {
  readonly labels: { readonly topic: string; readonly code: string };
  readonly count: number;
}

/** Counts what the sinks report, for the status and the metrics. */
export class SinkStats {
  readonly throttling: Throttling;
  readonly producedBytes = { local: 0, remote: 0, unknown: 0 };
  readonly #errors = new Map<string, SinkErrors>();
  #lastThrottled: string = DEFAULT_SINK;

  constructor(clock: Clock) {
    this.throttling = new Throttling(clock);
  }

  get errors(): readonly SinkErrors[] {
    return [...this.#errors.values()];
  }

  /** The name of the sink that a quota is slowing down, if any. */
  get throttledSink(): string | undefined {
    return this.throttling.isActive ? this.#lastThrottled : undefined;
  }

  observerOf(sink: string): SinkObserver {
    return {
      onThrottle: (throttleTimeMs) => {
        this.#lastThrottled = sink;
        this.throttling.record(throttleTimeMs);
      },
      onError: ({ topic, code }) => {
        const labels = { topic: qualifiedTopic({ sink, topic }), code };
        const key = `${labels.topic} ${code}`;
        this.#errors.set(key, { labels, count: (this.#errors.get(key)?.count ?? 0) + 1 });
      },
      onProduced: ({ locality, bytes }) => {
        this.producedBytes[locality] += bytes;
      },
    };
  }
}
