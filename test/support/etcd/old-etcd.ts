// etcd 3.4 from Debian's packages. It is the reference for what etcd 3.7 removed: the v2 API and URL discovery.
import path from "node:path";
import { DependencyError, ensureDependency, onPath } from "../../../scripts/build/dependency-cache.js";
import { unpackPackages } from "../deps/debian-packages.js";
import {
  freePort,
  type RunningProcess,
  type RunResult,
  run,
  startProcess,
  temporaryFolder,
} from "../process.ts";

export interface OldEtcd extends AsyncDisposable {
  /** `http://127.0.0.1:PORT` */
  readonly endpoint: string;
  readonly peerUrl: string;
  readonly process: RunningProcess;
}

export interface OldEtcdOptions {
  readonly name?: string;
  /** The URL of a discovery service. Without it, the member forms a single-member cluster. */
  readonly discovery?: string;
  /** Extra flags. */
  readonly args?: readonly string[];
}

/** Starts a member with `--enable-v2`, and waits until it is ready. With discovery, that needs the other members. */
export async function startOldEtcd({
  name = "one",
  discovery,
  args = [],
}: OldEtcdOptions = {}): Promise<OldEtcd> {
  const endpoint = `http://127.0.0.1:${await freePort()}`;
  const peerUrl = `http://127.0.0.1:${await freePort()}`;
  const flags = [
    `--name=${name}`,
    "--enable-v2",
    `--data-dir=${path.join(temporaryFolder("old-etcd"), "data")}`,
    `--listen-client-urls=${endpoint}`,
    `--advertise-client-urls=${endpoint}`,
    `--listen-peer-urls=${peerUrl}`,
    `--initial-advertise-peer-urls=${peerUrl}`,
    discovery === undefined ? `--initial-cluster=${name}=${peerUrl}` : `--discovery=${discovery}`,
    ...args,
  ];
  const process = await startProcess(await oldEtcdProgram("etcd"), flags, {
    readyLine: /serving insecure client requests|serving client traffic insecurely/,
    // etcd 3.4 refuses to start on arm64 without this. It ignores the variable elsewhere.
    env: { ETCD_UNSUPPORTED_ARCH: "arm64" },
  });
  return { endpoint, peerUrl, process, [Symbol.asyncDispose]: async () => void (await process.stop()) };
}

/** Runs etcdctl 3.4 with the v2 API. Does not throw on a non-zero exit code. */
export async function oldEtcdctl(endpoint: string, args: readonly string[]): Promise<RunResult> {
  return run(await oldEtcdProgram("etcdctl"), [`--endpoints=${endpoint}`, ...args], {
    env: { ETCDCTL_API: "2" },
  });
}

/**
 * The path of an etcd 3.4 binary. The packages are fetched once and cached.
 *
 * @throws {DependencyError}
 */
export async function oldEtcdProgram(name: "etcd" | "etcdctl"): Promise<string> {
  const recipe = path.join(import.meta.dirname, "../deps/recipes/old-etcd");
  const folder = await ensureDependency("old-etcd", recipe, (target) => {
    if (!(onPath("apt-get") && onPath("dpkg")))
      throw new DependencyError(
        "etcd 3.4 cannot be fetched: apt-get and dpkg, which fetch it, are not on the PATH. Run the test on Debian 12.",
      );
    return unpackPackages("etcd 3.4", recipe, target);
  });
  return path.join(folder, "usr", "bin", name);
}
