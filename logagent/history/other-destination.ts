import { pinnedId } from "../../kafka/cluster/cluster-pin.ts";
import type { SinkRuntime } from "../runtime/sink-runtime.ts";

/**
 * Names the destination of the lines that were read at a time, unless it is the Kafka cluster that `logctl verify` reads.
 * Before 0.6.0, `logctl` doesn't say which cluster that is.
 */
export function otherDestinationAt(
  { deliveries, config }: SinkRuntime,
  { readAtMs, clusterId }: { readonly readAtMs: number; readonly clusterId: string | undefined },
): string | undefined {
  const destination = deliveries?.destinations.at(readAtMs);
  if (deliveries === undefined || destination === undefined) return undefined;
  if (destination.type === "file") return `the directory ${destination.path}`;
  if (destination.type === "stdout") return "standard output";
  const { latest } = deliveries.destinations;
  const verifiedId = clusterId ?? (latest?.type === "kafka" ? latest.clusterId : undefined);
  if (destination.clusterId === verifiedId) return undefined;
  const { sink } = config;
  // A cluster that was rebuilt at its addresses has lost its records, and a repair must be able to send them.
  const pin = { ...destination, brokers: deliveries.destinations.brokersOf(destination.clusterId) };
  const wasRebuilt = sink.clusterId !== "any" && pinnedId(pin, sink.brokers) !== undefined;
  return wasRebuilt ? undefined : `the Kafka cluster ${destination.clusterId}`;
}
