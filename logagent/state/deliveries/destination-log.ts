import { isDeepStrictEqual } from "node:util";
import { z } from "zod";
import { writeFileAtomically } from "../../../base/fs/atomic-file.ts";
import type { Disk } from "../../../base/fs/disk.ts";
import { tryParseJson } from "../../../base/text/json.ts";

const VERSION = 1;
/** Beyond this many changes of the destination, the oldest is forgotten. */
const PERIODS_MAX = 100;

const destinationSchema = z.discriminatedUnion("type", [
  z.object({ type: z.literal("kafka"), clusterId: z.string(), brokers: z.array(z.string()) }),
  z.object({ type: z.literal("file"), path: z.string() }),
  z.object({ type: z.literal("stdout") }),
]);
const periodSchema = z.object({ sinceMs: z.number(), destination: destinationSchema });
const fileSchema = z.object({ version: z.literal(VERSION), periods: z.array(periodSchema) });

export type LoggedDestination = Readonly<z.output<typeof destinationSchema>>;
/** The lines that were read from `sinceMs` until the next period went to `destination`. */
type Period = Readonly<z.output<typeof periodSchema>>;

/** Where the segments of the delivery log went. A sink keeps its data directory when its config names another destination. */
export class DestinationLog {
  readonly #disk: Disk;
  readonly #path: string;
  /** In the order of the changes. */
  #periods: readonly Period[] = [];
  /** What the file has. */
  #saved = this.#periods;

  constructor(disk: Disk, path: string) {
    this.#disk = disk;
    this.#path = path;
  }

  get latest(): LoggedDestination | undefined {
    return this.#periods.at(-1)?.destination;
  }

  /** Puts the content of the file before what was added. Call this before the first flush. */
  restore(content: string): void {
    const added = this.#periods;
    this.#saved = fileSchema.safeParse(tryParseJson(content)).data?.periods ?? [];
    this.#periods = this.#saved;
    for (const period of added) this.add(period);
  }

  /** Returns whether the destination has changed. */
  add(period: Period): boolean {
    if (isDeepStrictEqual(period.destination, this.latest)) return false;
    this.#periods = [...this.#periods, period].slice(-PERIODS_MAX);
    return true;
  }

  /** The first period also covers the time before it, because agents before 0.6.0 logged no destination. */
  at(readAtMs: number): LoggedDestination | undefined {
    return (this.#periods.findLast(({ sinceMs }) => sinceMs <= readAtMs) ?? this.#periods[0])?.destination;
  }

  /** All addresses under which a Kafka cluster has got lines. */
  brokersOf(clusterId: string): string[] {
    return this.#periods.flatMap(({ destination: one }) =>
      one.type === "kafka" && one.clusterId === clusterId ? one.brokers : [],
    );
  }

  /** Calls must not overlap. Throws disk errors. */
  async flush(): Promise<void> {
    const periods = this.#periods;
    if (periods === this.#saved) return;
    const text = JSON.stringify({ version: VERSION, periods });
    await writeFileAtomically(this.#disk, this.#path, Buffer.from(text));
    this.#saved = periods;
  }
}
