import { z } from "zod";

export const deliveryField = z
  .enum(["at-least-once", "exactly-once"])
  .optional()
  .describe(
    "at-least-once, the default, or exactly-once: lines and the position of their file are committed in one Kafka transaction.",
  );

interface Delivering {
  readonly delivery?: z.output<typeof deliveryField>;
}

export function isExactlyOnce({ delivery }: Delivering): boolean {
  return delivery === "exactly-once";
}

/** Only the sink `kafka` has transactions. `sinkType` is undefined if the agent's sink is not known. */
export function deliveryRefusal(entry: Delivering, sinkType: string | undefined): string | undefined {
  if (!isExactlyOnce(entry) || sinkType === undefined || sinkType === "kafka") return undefined;
  return `field "delivery" is "exactly-once", which needs the sink "kafka", and the agent has the sink ${JSON.stringify(sinkType)}`;
}
