import type { SimProcess } from "./sim-process.ts";
import type { SplittableRng } from "./splittable-rng.ts";
import type { Timeline } from "./timeline.ts";

/** The conditions on a one-way link between two members. */
export interface LinkConditions {
  /** Probabilities are per message. */
  readonly dropRate: number;
  readonly duplicateRate: number;
  /** The probability that a message is delayed by up to REORDER_MS_MAX, so that later ones overtake it. */
  readonly reorderRate: number;
  /** Typical latency. The distribution is heavy-tailed. */
  readonly delayMs: number;
}

/** A link without loss, duplication or reordering. */
export function healthyLink(delayMs: number): LinkConditions {
  return { dropRate: 0, duplicateRate: 0, reorderRate: 0, delayMs };
}

/** One end of a link. */
export interface NetworkNode {
  readonly id: bigint;
  readonly process: SimProcess;
}

interface Link {
  /** The number of active faults that cut this link. */
  cuts: number;
  conditions: LinkConditions;
  /** The latest scheduled arrival, which keeps delivery in FIFO order. */
  lastArrivalMs: number;
}

/** The probability that a message in flight still arrives after its sender has died. */
const DEAD_SENDER_DELIVERY_RATE = 0.5;
/** The maximum extra delay of a reordered message. */
const REORDER_MS_MAX = 3000;

/** The network between members. Links are one-way and keyed by member id, so they outlive processes. */
export class Network {
  readonly #timeline: Timeline;
  readonly #rng: SplittableRng;
  readonly #links = new Map<bigint, Map<bigint, Link>>();
  readonly #baseline: LinkConditions;
  #conditions: LinkConditions;

  /** `baseline` applies while no fault is active. */
  constructor(timeline: Timeline, rng: SplittableRng, baseline: LinkConditions) {
    this.#timeline = timeline;
    this.#rng = rng;
    this.#baseline = baseline;
    this.#conditions = baseline;
  }

  /** Sets the conditions of every link. Without an argument, restores the baseline. */
  setConditions(conditions: LinkConditions = this.#baseline): void {
    this.#conditions = conditions;
    for (const links of this.#links.values()) for (const link of links.values()) link.conditions = conditions;
  }

  setLinkConditions(from: bigint, to: bigint, conditions: LinkConditions = this.#baseline): void {
    this.#link(from, to).conditions = conditions;
  }

  /** Cuts one-way links and returns a function that heals them. Several faults can cut the same link. */
  cut(directions: readonly (readonly [from: bigint, to: bigint])[]): () => void {
    const links = directions.map(([from, to]) => this.#link(from, to));
    for (const link of links) link.cuts += 1;
    return () => {
      for (const link of links) link.cuts -= 1;
    };
  }

  isCut(from: bigint, to: bigint): boolean {
    return this.#link(from, to).cuts > 0;
  }

  /**
   * Sends a message, in FIFO order unless the link reorders. A message in flight is lost if the link is cut or the
   * receiver dies, and may be lost if the sender dies. Returns false if the send failed immediately, which the sender
   * can detect.
   */
  send(from: NetworkNode, to: NetworkNode, deliver: () => void): boolean {
    const link = this.#link(from.id, to.id);
    if (link.cuts > 0 || to.process.isDead) return false;
    const { conditions } = link;
    const rng = this.#rng;
    if (conditions.dropRate > 0 && rng.chance(conditions.dropRate)) return true;
    const arrive = () => {
      const isLost = link.cuts > 0 || (from.process.isDead && !rng.chance(DEAD_SENDER_DELIVERY_RATE));
      if (!isLost) deliver();
    };
    this.#scheduleDelivery(link, to.process, arrive);
    if (conditions.duplicateRate > 0 && rng.chance(conditions.duplicateRate))
      this.#scheduleDelivery(link, to.process, arrive);
    return true;
  }

  /** Sends part of a stream. As with TCP, it arrives in order or the connection breaks. */
  sendInOrder(
    from: NetworkNode,
    to: NetworkNode,
    deliver: () => void,
    onBroken: (reason: string) => void,
  ): void {
    const link = this.#link(from.id, to.id);
    const { nowMs } = this.#timeline;
    link.lastArrivalMs = Math.max(link.lastArrivalMs, nowMs + this.#rng.longTail(link.conditions.delayMs));
    to.process.after(link.lastArrivalMs - nowMs, () => {
      if (link.cuts === 0) deliver();
      else onBroken("the link is cut");
    });
  }

  #scheduleDelivery(link: Link, receiver: SimProcess, arrive: () => void): void {
    const { nowMs } = this.#timeline;
    const { conditions } = link;
    const rng = this.#rng;
    const arrivalMs = nowMs + rng.longTail(conditions.delayMs);
    if (conditions.reorderRate > 0 && rng.chance(conditions.reorderRate)) {
      receiver.after(arrivalMs - nowMs + rng.between(0, REORDER_MS_MAX) * rng.next(), arrive);
      return;
    }
    link.lastArrivalMs = Math.max(link.lastArrivalMs, arrivalMs);
    receiver.after(link.lastArrivalMs - nowMs, arrive);
  }

  #link(from: bigint, to: bigint): Link {
    let links = this.#links.get(from);
    if (links === undefined) {
      links = new Map();
      this.#links.set(from, links);
    }
    let link = links.get(to);
    if (link === undefined) {
      link = { cuts: 0, conditions: this.#conditions, lastArrivalMs: 0 };
      links.set(to, link);
    }
    return link;
  }
}
