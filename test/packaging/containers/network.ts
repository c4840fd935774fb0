/** A bridge with a network namespace for each pod. Use it only inside `inNamespace()`, which has no outside access. */
import { chmodSync, writeFileSync } from "node:fs";
import path from "node:path";
import { mustRun } from "../../support/namespace.ts";
import { temporaryFolder } from "../../support/process.ts";

export interface Host {
  readonly name: string;
  readonly address: string;
  /** The path of its network namespace. */
  readonly namespace: string;
  /** Replaces the cluster's DNS. */
  readonly hostsFile: string;
}

/** The address at which pods reach the test. */
export const BRIDGE_ADDRESS = "10.244.0.1";

export class Network {
  readonly #folder: string;
  readonly #names = new Map([["localhost", "127.0.0.1"]]);
  #last = 1;

  static open(): Network {
    mustRun("ip", "link", "add", "pods", "up", "type", "bridge");
    mustRun("ip", "address", "add", `${BRIDGE_ADDRESS}/24`, "dev", "pods");
    return new Network(temporaryFolder("network"));
  }

  private constructor(folder: string) {
    this.#folder = folder;
    // A namespace's bind mount must be unmounted before its file can be deleted.
    process.prependOnceListener("exit", () => {
      for (let number = 2; number <= this.#last; number += 1) mustRun("umount", this.#namespace(number));
    });
  }

  /** Always assigns a new address, even for a name that was used before. */
  addHost(name: string): Host {
    const number = this.#last + 1;
    const namespace = this.#namespace(number);
    const address = `10.244.0.${number}`;
    writeFileSync(namespace, "");
    mustRun("unshare", `--net=${namespace}`, "ip", "link", "set", "lo", "up");
    this.#last = number;
    const peer = ["peer", "name", "eth0", "netns", namespace];
    mustRun("ip", "link", "add", `pod${number}`, "up", "master", "pods", "type", "veth", ...peer);
    mustRun("nsenter", `--net=${namespace}`, "ip", "address", "add", `${address}/24`, "dev", "eth0");
    mustRun("nsenter", `--net=${namespace}`, "ip", "link", "set", "eth0", "up");
    return { name, address, namespace, hostsFile: this.#hostsFile };
  }

  publish(name: string, address: string): void {
    this.#names.set(name, address);
    writeFileSync(this.#hostsFile, [...this.#names].map(([one, at]) => `${at} ${one}\n`).join(""));
    chmodSync(this.#hostsFile, 0o644);
  }

  get #hostsFile(): string {
    return path.join(this.#folder, "hosts");
  }

  #namespace(number: number): string {
    return path.join(this.#folder, String(number));
  }
}
