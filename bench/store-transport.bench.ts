import type { Benchmark } from "./runner/benchmark.ts";
import { interleave } from "./runner/interleave.ts";
import { ourStore } from "./store/cluster.ts";
import { runFleet } from "./store/fleet-load.ts";
import { leanLoad, measureLoad, PUTS, RANGES } from "./store/lean-load.ts";

const AGENTS = 2000;

/** Runs the same store on its own HTTP/2 and on `@grpc/grpc-js` (ADR 10). */
export const benchmark: Benchmark = async (context) => {
  const ms = context.isQuick ? 500 : 3000;
  const contestant = async (transport: string) => {
    const layout = { members: 1, flags: [`--grpc-transport=${transport}`] };
    const requests = await ourStore(context, layout, async (cluster) => {
      const { port } = await cluster.leader();
      await leanLoad(port, PUTS, (sent) => sent < PUTS.requests.length);
      const put = await measureLoad(cluster, PUTS, ms);
      const range = await measureLoad(cluster, RANGES, ms);
      return { put, range };
    });
    const fleet = await ourStore(context, layout, (cluster) => runFleet(cluster, AGENTS));
    return async () => ({ ...(await requests()), kilobytes: (await fleet()).kilobytes });
  };
  const { own, library } = await interleave(
    { own: await contestant("own"), library: await contestant("grpc-js") },
    context,
  );
  const versus = (metric: keyof typeof own) => ({
    ours: own[metric],
    peer: { name: "on @grpc/grpc-js", value: library[metric] },
  });
  const rate = { unit: "per CPU second", better: "more" } as const;
  return [
    { work: "durable puts of 256 bytes", ...rate, ...versus("put"), goal: { value: 100_000 } },
    { work: "linearizable reads", ...rate, ...versus("range") },
    { work: "memory per agent, with 2,000 agents", unit: "KB", better: "less", ...versus("kilobytes") },
  ];
};
