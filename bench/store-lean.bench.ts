import { LeaseGrantRequest, LeaseKeepAliveRequest } from "../store/proto/gen/rpc.ts";
import type { Benchmark } from "./runner/benchmark.ts";
import { interleave } from "./runner/interleave.ts";
import { bothStores, versusEtcd } from "./store/cluster.ts";
import { leanLoad, measureLoad, PUTS, RANGES } from "./store/lean-load.ts";

const LEASES = Array.from({ length: 1000 }, (_, i) => ({ ID: BigInt(i + 1) << 50n, TTL: 600 }));
const GRANTS = {
  method: "Lease/LeaseGrant",
  requests: LEASES.map((lease) => LeaseGrantRequest.encode(lease).finish()),
};
const RENEWALS = {
  method: "Lease/LeaseKeepAlive",
  requests: LEASES.map((lease) => LeaseKeepAliveRequest.encode(lease).finish()),
  isStream: true,
};

/** Measures one member's throughput with a client of minimal overhead. */
export const benchmark: Benchmark = async (context) => {
  const ms = context.isQuick ? 500 : 1500;
  const stores = await bothStores(context, { members: 1 }, async (cluster) => {
    const { port } = await cluster.leader();
    for (const load of [PUTS, GRANTS]) await leanLoad(port, load, (sent) => sent < load.requests.length);
    const put = await measureLoad(cluster, PUTS, 2 * ms);
    const range = await measureLoad(cluster, RANGES, ms);
    const renew = await measureLoad(cluster, RENEWALS, ms);
    return { put: put.rate, putOnOneCore: put.cpuRate, range: range.rate, renew: renew.rate };
  });
  const results = await interleave(stores, context);
  const rate = { unit: "per second", better: "more" } as const;
  return [
    {
      work: "durable puts of 256 bytes on 10,000 keys, 10 connections × 100 in flight",
      ...rate,
      ...versusEtcd(results, "put"),
    },
    {
      work: "the same puts, per CPU second of the store",
      ...rate,
      ...versusEtcd(results, "putOnOneCore"),
      goal: { value: 100_000 },
    },
    { work: "linearizable reads", ...rate, ...versusEtcd(results, "range") },
    { work: "lease renewals on open streams", ...rate, ...versusEtcd(results, "renew") },
  ];
};
