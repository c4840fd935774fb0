import type { Clock } from "../../../base/async/clock.ts";
import type { Volume } from "../../../conf/fleet/top-query.ts";
import type { LineSpans } from "../../pipeline/framing/types.ts";

/** More than the kubelet's default of 110 pods on a node. */
export const NAMESPACES_MAX = 128;
/** Stands for the namespaces beyond the limit. No namespace has an underscore. */
export const OTHER_NAMESPACES = "_other";
/** A namespace that is idle for this long gives its place to a new one. Its last bytes have been scraped by then. */
export const NAMESPACE_IDLE_MS = 10 * 60_000;

/** Where lines come from, and where they go. */
export interface Source {
  /** The entry's path. */
  readonly entry: string;
  /** The file's path. For the journal and syslog, it is the entry's. */
  readonly path: string;
  readonly topic: string;
  readonly pod?: PodName | undefined;
}

export interface PodName {
  readonly namespace: string;
  readonly pod: string;
}

/** Bytes and lines, not rates. */
export type Counts = Readonly<Partial<Volume>>;
export type NamespaceBytes = Pick<Volume, "readBytes" | "withheldBytes" | "shippedBytes">;
/** Called once a delivery is settled, with the share of it that the destination rejected, from 0 to 1. */
export type OnSettled = (rejectedShare: number) => void;

type Listener = (source: Source, counts: Counts) => void;

/** Counts what the tasks of a sink read, withhold and ship. It keeps sums only by namespace, and nothing for a file. */
export class VolumeMeter {
  readonly #clock: Pick<Clock, "monotonicMs">;
  readonly #listeners = new Set<Listener>();
  readonly #namespaces = new Map<string, NamespaceBytes & { countedAtMs: number }>();

  constructor(clock: Pick<Clock, "monotonicMs">) {
    this.#clock = clock;
  }

  get namespaces(): ReadonlyMap<string, Readonly<NamespaceBytes>> {
    return this.#namespaces;
  }

  get listeners(): number {
    return this.#listeners.size;
  }

  listen(listener: Listener): Disposable {
    this.#listeners.add(listener);
    return { [Symbol.dispose]: () => this.#listeners.delete(listener) };
  }

  count(source: Source, counts: Counts): void {
    for (const listener of this.#listeners) listener(source, counts);
    if (source.pod === undefined) return;
    const countedAtMs = this.#clock.monotonicMs();
    const name = this.#placeOf(source.pod.namespace, countedAtMs);
    const sum = this.#namespaces.getOrInsertComputed(name, () => ({ ...NO_BYTES, countedAtMs }));
    sum.readBytes += counts.readBytes ?? 0;
    sum.withheldBytes += counts.withheldBytes ?? 0;
    sum.shippedBytes += counts.shippedBytes ?? 0;
    sum.countedAtMs = countedAtMs;
  }

  /** Sizes the records of a delivery now, and counts them as shipped once it is settled. `topics` are the delivery's. */
  shipping(source: Source, spans: LineSpans, topics: readonly string[]): OnSettled {
    const sizes = sizesByRoute(spans, topics.length);
    return (rejectedShare) => {
      for (const [route, { bytes, lines }] of sizes.entries()) {
        const topic = topics[route] ?? source.topic;
        const shippedBytes = Math.round(bytes * (1 - rejectedShare));
        const shippedLines = Math.round(lines * (1 - rejectedShare));
        if (lines > 0) this.count({ ...source, topic }, { shippedBytes, shippedLines });
      }
    };
  }

  #placeOf(namespace: string, nowMs: number): string {
    const all = this.#namespaces;
    if (all.has(namespace) || all.size - Number(all.has(OTHER_NAMESPACES)) < NAMESPACES_MAX) return namespace;
    for (const [name, { countedAtMs }] of all)
      if (name !== OTHER_NAMESPACES && nowMs - countedAtMs >= NAMESPACE_IDLE_MS && all.delete(name))
        return namespace;
    return OTHER_NAMESPACES;
  }
}

const NO_BYTES: NamespaceBytes = { readBytes: 0, withheldBytes: 0, shippedBytes: 0 };

/** The sizes of the records' values. */
function sizesByRoute({ count, starts, ends, routes }: LineSpans, routeCount: number) {
  if (routes === undefined) {
    let bytes = 0;
    for (let at = 0; at < count; at++) bytes += (ends[at] as number) - (starts[at] as number);
    return [{ bytes, lines: count }];
  }
  const sizes = Array.from({ length: routeCount }, () => ({ bytes: 0, lines: 0 }));
  for (let at = 0; at < count; at++) {
    const size = sizes[routes[at] as number] as (typeof sizes)[number];
    size.bytes += (ends[at] as number) - (starts[at] as number);
    size.lines += 1;
  }
  return sizes;
}
