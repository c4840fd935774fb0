import { join } from "node:path";
import { startLogstore } from "../../test/support/harness.ts";
import { startKafka } from "../../test/support/kafka/broker.ts";
import { temporaryFolder } from "../../test/support/process.ts";
import type { BenchContext, Row } from "../runner/benchmark.ts";
import { interleave, printResult } from "../runner/interleave.ts";
import { TimeSlicer } from "../runner/time-slicer.ts";
import { measureBareShipping } from "./bare-work.ts";
import { type LogFile, warm } from "./log-text.ts";
import { type Cost, measure, type Shipper } from "./measure.ts";
import { ourAgent } from "./our-agent.ts";

/** Limits each peer's run, because the slowest would need minutes for the whole file. */
const PEER_SECONDS = 6;
const QUICK_PEER_SECONDS = 2;

const METRICS = {
  millionsPerCpuSecond: { unit: "M lines per CPU second", better: "more" },
  millionsPerSecond: { unit: "M lines per second", better: "more" },
  peakMb: { unit: "MB", better: "less" },
  storedBytesPerLine: { unit: "bytes per line", better: "less" },
} as const;

interface Contestants<Ours extends string, Peer extends string> {
  /** Our agent, once for each set of entry fields. */
  readonly ours: Readonly<Record<Ours, object>>;
  /** Further options of its agent config. */
  readonly agentConfig?: object;
  readonly peers: Readonly<Record<Peer, Shipper>>;
  /** The peers ship the whole file too, so that their `cpuSeconds` can be compared. */
  readonly isWholeFile?: true;
}

/** A broker and a store, on which shippers take turns with the same file. */
export interface Contest extends AsyncDisposable {
  /** Where to write the file. */
  readonly logPath: string;
  /** Returns another version of our agent with these entry fields, to run as a peer. */
  otherAgent(command: readonly [string, ...string[]], fields: object): Shipper;
  run<Ours extends string, Peer extends string>(
    log: LogFile,
    contestants: Contestants<Ours, Peer>,
  ): Promise<Record<Ours | Peer, Cost>>;
  /**
   * Compares configs of our agent with a {@link TimeSlicer}. Returns each round, because only costs of the same round are
   * comparable. `millionsPerSecond` includes the time for which an agent was stopped.
   */
  runSliced<Ours extends string>(
    log: LogFile,
    contestants: Pick<Contestants<Ours, never>, "ours" | "agentConfig">,
  ): Promise<readonly Record<Ours, Cost>[]>;
}

export async function startContest(context: BenchContext): Promise<Contest> {
  const folder = temporaryFolder("ship");
  const kafkaFolder = join(folder, "kafka");
  await using starting = new AsyncDisposableStack();
  const kafka = starting.use(
    await startKafka({
      dataDir: kafkaFolder,
      jvm: "full",
      heapMiB: 1024,
      settings: { "log.segment.delete.delay.ms": "1" },
    }),
  );
  const { endpoint } = starting.use(await startLogstore());
  const agent = { command: await context.command("logagent"), endpoint };
  const started = starting.move();
  return {
    logPath: join(folder, "a.log"),
    otherAgent: (command, fields) => ourAgent({ command, endpoint }, fields),
    run(log, { ours, agentConfig, peers, isWholeFile }) {
      const peerSeconds = context.isQuick ? QUICK_PEER_SECONDS : PEER_SECONDS;
      const turn = (shipper: Shipper, secondsMax: number) => () => {
        warm(log);
        return measure(shipper, { kafka, kafkaFolder, log, secondsMax });
      };
      const turns = [
        ...Object.entries<object>(ours).map(([name, fields]) => [
          name,
          turn(ourAgent(agent, fields, agentConfig), Number.POSITIVE_INFINITY),
        ]),
        ...Object.entries<Shipper>(peers).map(([name, peer]) => [
          name,
          turn(peer, isWholeFile ? Number.POSITIVE_INFINITY : peerSeconds),
        ]),
      ];
      return interleave(Object.fromEntries(turns), context);
    },
    async runSliced(log, { ours, agentConfig }) {
      await using stores = new AsyncDisposableStack();
      const shippers = new Map<string, Shipper>();
      for (const [name, fields] of Object.entries<object>(ours)) {
        // The agents have the same ID, so each needs its own store.
        const { endpoint } = stores.use(await startLogstore());
        shippers.set(name, ourAgent({ ...agent, endpoint }, fields, agentConfig));
      }
      const options = { kafka, kafkaFolder, log, secondsMax: Number.POSITIVE_INFINITY };
      const rounds: Record<string, Cost>[] = [];
      for (let round = 1; round <= context.rounds; round += 1) {
        warm(log);
        using slicer = new TimeSlicer();
        const costs = await Promise.all(
          shippers
            .entries()
            .map(async ([name, shipper]) => [name, await measure(sliced(shipper, slicer), options)] as const),
        );
        for (const [name, cost] of costs) printResult(round, name, cost);
        rounds.push(Object.fromEntries(costs));
      }
      return rounds;
    },
    [Symbol.asyncDispose]: () => started.disposeAsync(),
  };
}

function sliced(shipper: Shipper, slicer: TimeSlicer): Shipper {
  return async (job) => {
    const running = await shipper(job);
    slicer.add(running);
    return running;
  };
}

export function versus(
  metric: keyof typeof METRICS,
  ours: Cost,
  peer: { readonly name: string; readonly cost: Cost },
): Omit<Row, "work"> {
  return { ...METRICS[metric], ours: ours[metric], peer: { name: peer.name, value: peer.cost[metric] } };
}

export async function floorOf(
  ...work: Parameters<typeof measureBareShipping>
): Promise<NonNullable<Row["floor"]>> {
  return { name: "read, codec, CRC and socket only", value: await measureBareShipping(...work) };
}
