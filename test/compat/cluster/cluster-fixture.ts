import path from "node:path";
import { localAddresses } from "../../../scripts/demo/cluster/local-addresses.ts";
import { LocalCluster } from "../../../scripts/demo/cluster/local-cluster.ts";
import type { LocalMember } from "../../../scripts/demo/cluster/local-member.ts";
import { DiskFaults, diskFaultsEnv } from "../../support/faults/disk-faults.ts";
import { PeerNetwork } from "../../support/faults/peer-network.ts";
import { temporaryFolder } from "../../support/process.ts";

/** Three `logstore` processes with default timeouts, with network partitions and slow or full disks on demand. */
export class ClusterFixture implements AsyncDisposable {
  readonly cluster: LocalCluster;
  readonly wires: PeerNetwork;
  readonly folder: string;
  readonly #disks: ReadonlyMap<string, DiskFaults>;

  private constructor(parts: {
    readonly cluster: LocalCluster;
    readonly wires: PeerNetwork;
    readonly folder: string;
    readonly disks: ReadonlyMap<string, DiskFaults>;
  }) {
    this.cluster = parts.cluster;
    this.wires = parts.wires;
    this.folder = parts.folder;
    this.#disks = parts.disks;
  }

  static async start(): Promise<ClusterFixture> {
    const folder = temporaryFolder("cluster");
    const wires = new PeerNetwork();
    const direct = await localAddresses({ size: 3, preferDefaults: false });
    const disks = new Map<string, DiskFaults>();
    const addresses = [];
    for (const { name, clientUrl, peerUrl: listenPeerUrl } of direct) {
      addresses.push({ name, clientUrl, listenPeerUrl, peerUrl: await wires.add(name, listenPeerUrl) });
      disks.set(name, new DiskFaults(path.join(folder, name)));
    }
    const cluster = new LocalCluster({ folder, addresses, env: diskFaultsEnv() });
    const fixture = new ClusterFixture({ cluster, wires, folder, disks });
    try {
      await cluster.start();
    } catch (error) {
      await fixture[Symbol.asyncDispose]();
      throw error;
    }
    return fixture;
  }

  get endpoints(): readonly string[] {
    return this.cluster.endpoints;
  }

  disk(member: LocalMember): DiskFaults {
    const disk = this.#disks.get(member.name);
    if (disk === undefined) throw new Error(`Member ${member.name} has no disk of the tests`);
    return disk;
  }

  /** Reports a member that exits without having been killed or stopped. */
  onUnexpectedEnd(listener: (text: string) => void): void {
    for (const member of this.cluster.members) {
      member.onUnexpectedEnd = ({ exit, lastLines }) =>
        listener(`member ${member.name} ended with ${exit.code ?? exit.signal}: ${lastLines.at(-1)}`);
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.cluster.close();
    await this.wires[Symbol.asyncDispose]();
  }
}
