import assert from "node:assert/strict";
import { rm } from "node:fs/promises";
import { join } from "node:path";
import { StatusResponse } from "../../store/proto/gen/rpc.ts";
import { etcdProgram } from "../../test/support/etcd.ts";
import {
  eventually,
  freePort,
  type RunningProcess,
  startProcess,
  temporaryFolder,
} from "../../test/support/process.ts";
import type { Row, Setting } from "../runner/row.ts";
import { type Usage, usageOf } from "../runner/usage.ts";
import { LeanClient } from "./lean-client.ts";

type Command = readonly [string, ...string[]];

const READY_TIMEOUT_MS = 120_000;

/** The contestants for `inTurns()`. Each turn has a new cluster, and both stores get the same flags. */
export async function bothStores<Figures>(
  setting: Setting,
  { members, flags = [] }: { readonly members: number; readonly flags?: readonly string[] },
  measure: (cluster: Cluster) => Promise<Figures>,
) {
  return {
    ours: turnOf([...(await setting.command("logstore")), ...flags], members, measure),
    etcd: turnOf([await etcdProgram("etcd"), ...flags], members, measure),
  };
}

/** A third contestant: the server that does nothing. */
export function emptyServer<Figures>(
  flags: readonly string[],
  measure: (cluster: Cluster) => Promise<Figures>,
) {
  return turnOf([process.execPath, join(import.meta.dirname, "empty-server.ts"), ...flags], 1, measure);
}

/** The cells of a row that compare one figure. */
export function beside<Figure extends string>(
  { ours, etcd }: Record<"ours" | "etcd", Record<Figure, number>>,
  figure: NoInfer<Figure>,
): Pick<Row, "ours" | "peer"> {
  return { ours: ours[figure], peer: { name: "etcd", figure: etcd[figure] } };
}

function turnOf<Figures>(command: Command, members: number, measure: (cluster: Cluster) => Promise<Figures>) {
  return async () => {
    await using cluster = await Cluster.start(command, members);
    return await measure(cluster);
  };
}

/** Members on the loopback, with fsync. Their data is removed at the end. */
export class Cluster implements AsyncDisposable {
  readonly members: Member[] = [];
  readonly folder: string;

  private constructor(folder: string) {
    this.folder = folder;
  }

  static async start(command: Command, size: number): Promise<Cluster> {
    const cluster = new Cluster(temporaryFolder("store"));
    const peers: string[] = [];
    while (peers.length < size) peers.push(`http://127.0.0.1:${await freePort()}`);
    for (const [i, peer] of peers.entries()) {
      const port = await freePort();
      const flags = [
        `--name=m${i}`,
        `--data-dir=${join(cluster.folder, `m${i}`)}`,
        `--listen-client-urls=http://127.0.0.1:${port}`,
        `--advertise-client-urls=http://127.0.0.1:${port}`,
        `--listen-peer-urls=${peer}`,
        `--initial-advertise-peer-urls=${peer}`,
        `--initial-cluster=${peers.map((url, other) => `m${other}=${url}`).join(",")}`,
      ];
      cluster.members.push(new Member([...command, ...flags], port));
    }
    await Promise.all(cluster.members.map((member) => member.start()));
    return cluster;
  }

  /** Of all members together. */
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
  readonly #command: Command;
  #process: RunningProcess | undefined;

  constructor(command: Command, port: number) {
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
    using client = await LeanClient.connect(this.port);
    return StatusResponse.decode(await client.call("Maintenance/Status", Buffer.alloc(0)));
  }

  async kill(): Promise<void> {
    await this.#process?.kill();
  }
}
