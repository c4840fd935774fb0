import { Histogram, type Registry } from "prom-client";
import { type Clock, sleepUnlessAborted } from "../../../base/async/clock.ts";
import { PEER_LIMITS } from "../../peer/peer-limits.ts";
import { idText } from "../../raft/id-text.ts";
import type { MeasuredTransport } from "./peer-metrics.ts";

/** etcd's buckets: 0.1 ms, doubling. */
const BUCKETS_SECONDS = Array.from({ length: 16 }, (_, power) => 0.0001 * 2 ** power);

/**
 * Records each peer's round-trip time in a histogram until the signal aborts. Samples the transport's last ping once
 * per ping interval, and skips unchanged values so that no ping is counted twice.
 */
export async function sampleRoundTrips(
  registry: Registry,
  options: {
    readonly transport: Pick<MeasuredTransport, "counters">;
    readonly clock: Pick<Clock, "sleep">;
    readonly signal: AbortSignal;
  },
): Promise<void> {
  const { transport, clock, signal } = options;
  const countedMs = new Map<bigint, number>();
  const roundTrips = new Histogram({
    name: "etcd_network_peer_round_trip_time_seconds",
    help: "Round-trip times to the peer, sampled about once per second.",
    labelNames: ["To"],
    buckets: BUCKETS_SECONDS,
    registers: [registry],
    collect: sample,
  });

  function sample(): void {
    const peers = transport.counters();
    for (const id of countedMs.keys()) {
      if (peers.has(id)) continue;
      countedMs.delete(id);
      roundTrips.remove({ To: idText(id) });
    }
    for (const [id, { roundTripMs }] of peers) {
      if (roundTripMs === 0 || roundTripMs === countedMs.get(id)) continue;
      countedMs.set(id, roundTripMs);
      roundTrips.observe({ To: idText(id) }, roundTripMs / 1_000);
    }
  }

  while (!signal.aborted) {
    sample();
    await sleepUnlessAborted(clock, PEER_LIMITS.pingIntervalMs, { signal });
  }
}
