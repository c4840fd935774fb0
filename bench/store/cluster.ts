import assert from "node:assert/strict";
import { rm } from "node:fs/promises";
import { join } from "node:path";
import { createSecureContext, type SecureContext } from "node:tls";
import { StatusResponse } from "../../store/proto/gen/rpc.ts";
import { etcdProgram } from "../../test/support/etcd/etcd.ts";
import {
  eventually,
  freePort,
  type RunningProcess,
  startProcess,
  temporaryFolder,
} from "../../test/support/process.ts";
import type { TestCa } from "../../test/support/store-tls.ts";
import type { BenchContext, Row } from "../runner/benchmark.ts";
import { type Usage, usageOf } from "../runner/usage.ts";
import { LeanClient, type Target } from "./lean-client.ts";

type Command = readonly [string, ...string[]];

const READY_TIMEOUT_MS = 120_000;

interface Layout {
  readonly members: number;
  /** Enables mutual TLS for clients and peers. Clients present root's certificate. */
  readonly ca?: TestCa;
}

/** Returns the contestants for `interleave()`. Each round starts a new cluster, and both stores get the same flags. */
export async function bothStores<Result>(
  context: BenchContext,
  { flags = [], ...layout }: Layout & { readonly flags?: readonly string[] },
  measure: (cluster: Cluster) => Promise<Result>,
) {
  return {
    ours: await ourStore(context, { flags, ...layout }, measure),
    etcd: contestantOf([await etcdProgram("etcd"), ...flags], layout, measure),
  };
}

export async function ourStore<Result>(
  context: BenchContext,
  { flags = [], ...layout }: Layout & { readonly flags?: readonly string[] },
  measure: (cluster: Cluster) => Promise<Result>,
): Promise<() => Promise<Result>> {
  return contestantOf([...(await context.command("logstore")), ...flags], layout, measure);
}

/** A third contestant: the no-op server, which measures the floor. */
export function emptyServer<Result>(
  flags: readonly string[],
  measure: (cluster: Cluster) => Promise<Result>,
) {
  return contestantOf(
    [process.execPath, join(import.meta.dirname, "empty-server.ts"), ...flags],
    { members: 1 },
    measure,
  );
}

/** Returns the cells of a row that compare one metric with etcd. */
export function versusEtcd<Metric extends string>(
  { ours, etcd }: Record<"ours" | "etcd", Record<Metric, number>>,
  metric: NoInfer<Metric>,
): Pick<Row, "ours" | "peer"> {
  return { ours: ours[metric], peer: { name: "etcd", value: etcd[metric] } };
}

function contestantOf<Result>(
  command: Command,
  layout: Layout,
  measure: (cluster: Cluster) => Promise<Result>,
) {
  return async () => {
    await using cluster = await Cluster.start(command, layout);
    return await measure(cluster);
  };
}

/** A cluster on the loopback interface, with fsync enabled. Disposing of it removes its data. */
export class Cluster implements AsyncDisposable {
  readonly members: Member[] = [];
  readonly folder: string;
  readonly ca: TestCa | undefined;

  private constructor(folder: string, ca: TestCa | undefined) {
    this.ca = ca;
    this.folder = folder;
  }

  static async start(command: Command, { members, ca }: Layout): Promise<Cluster> {
    const cluster = new Cluster(temporaryFolder("store"), ca);
    const host = ca ? "https://127.0.0.1" : "http://127.0.0.1";
    const secureContext = ca && createSecureContext(ca.contents("root"));
    const peers: string[] = [];
    while (peers.length < members) peers.push(`${host}:${await freePort()}`);
    for (const [i, peer] of peers.entries()) {
      const port = await freePort();
      const flags = [
        `--name=m${i}`,
        `--data-dir=${join(cluster.folder, `m${i}`)}`,
        `--listen-client-urls=${host}:${port}`,
        `--advertise-client-urls=${host}:${port}`,
        `--listen-peer-urls=${peer}`,
        `--initial-advertise-peer-urls=${peer}`,
        `--initial-cluster=${peers.map((url, other) => `m${other}=${url}`).join(",")}`,
        ...(["", "peer-"] as const).flatMap((side) => ca?.memberFlags(`m${i + 1}`, side) ?? []),
      ];
      cluster.members.push(new Member([...command, ...flags], { port, secureContext }));
    }
    await Promise.all(cluster.members.map((member) => member.start()));
    return cluster;
  }

  /** The total for all members. */
  get cpuSeconds(): number {
    return this.members.reduce((sum, { usage }) => sum + usage.cpuSeconds, 0);
  }

  leader(): Promise<Member> {
    return eventually(async () => {
      for (const member of this.members) {
        const { header, leader } = await member.status();
        if (header?.memberId === leader) return member;
      }
      assert.fail("no member leads");
    });
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.members.map((member) => member.kill()));
    await rm(this.folder, { recursive: true, force: true });
  }
}

export class Member {
  readonly port: number;
  readonly secureContext: SecureContext | undefined;
  readonly #command: Command;
  #process: RunningProcess | undefined;

  constructor(command: Command, { port, secureContext }: Target) {
    this.secureContext = secureContext;
    this.#command = command;
    this.port = port;
  }

  get pid(): number {
    return this.#process?.pid ?? assert.fail("the member was not started");
  }

  get usage(): Usage {
    return usageOf(this.pid);
  }

  async start(): Promise<void> {
    const [program, ...args] = this.#command;
    this.#process = await startProcess(program, args, {
      readyLine: "ready to serve client requests",
      readyTimeoutMs: READY_TIMEOUT_MS,
    });
  }

  async status(): Promise<StatusResponse> {
    using client = await LeanClient.connect(this);
    return StatusResponse.decode(await client.call("Maintenance/Status", Buffer.alloc(0)));
  }

  async kill(): Promise<void> {
    await this.#process?.kill();
  }
}
