import assert from "node:assert/strict";
import { existsSync, globSync, mkdirSync, readFileSync, rmdirSync, rmSync, writeFileSync } from "node:fs";
import path from "node:path";
import { mustRun } from "../../support/namespace.ts";
import {
  eventually,
  type RunningProcess,
  type RunResult,
  run,
  startProcess,
  temporaryFolder,
} from "../../support/process.ts";
import { ensureDebianRoot, type RootRecipe } from "./debian-root.ts";

/** The timeout for a command, a boot or a condition, allowing for a busy machine. */
export const LONG_WAIT = { timeoutMs: 120_000, intervalMs: 250 } as const;
/** systemd's cgroup hierarchies: one with cgroup v2, or two in hybrid mode. */
const CGROUPS = ["", "unified", "systemd"]
  .map((name) => path.join("/sys/fs/cgroup", name))
  .filter((folder) => existsSync(path.join(folder, "cgroup.procs")));
/** The working directory of commands, which also holds the downloads. */
export const HOME = "/home/admin";
/** Keeps this machine's environment out, especially its Node. */
const CLEAN = [
  "/usr/bin/env",
  "-i",
  `HOME=${HOME}`,
  "PATH=/usr/local/bin:/usr/sbin:/usr/bin",
  "DEBIAN_FRONTEND=noninteractive",
];

/** Gives a system its own network namespace, with one interface on a bridge of this process. */
interface Network {
  readonly bridge: string;
  /** In CIDR notation. */
  readonly address: string;
}

/** A fresh copy of the Debian root. It is a chroot until booted, and shares this process's network by default. */
export class System implements AsyncDisposable {
  readonly root: string;
  #booted: { readonly nspawn: RunningProcess; readonly initPid: string } | undefined;

  private constructor(root: string) {
    this.root = root;
  }

  static async create(recipe?: RootRecipe): Promise<System> {
    const root = path.join(temporaryFolder("system"), "root");
    const copied = await run("cp", ["--archive", await ensureDebianRoot(recipe), root], LONG_WAIT);
    assert.equal(copied.code, 0, copied.stderr);
    const system = new System(root);
    system.write("/etc/hosts", "127.0.0.1 localhost store1 kafka1\n::1 localhost\n");
    system.write("/etc/resolv.conf", "");
    mkdirSync(system.at(HOME));
    return system;
  }

  /** Boots with the system's own systemd-nspawn, so that this machine does not need one. */
  async boot(network?: Network): Promise<void> {
    const [loader = ""] = globSync(path.join(this.root, "usr/lib/*-linux-gnu/ld-linux-*"));
    const libraries = [path.dirname(loader), path.join(path.dirname(loader), "systemd")].join(":");
    for (const folder of this.#cgroups) mkdirSync(folder);
    const enter = this.#cgroups.map((folder) => `echo $$ > ${folder}/cgroup.procs`);
    const nspawn = await startProcess(
      "sh",
      [
        ...["-ec", [...enter, 'exec "$@"'].join("\n"), "sh"],
        ...[loader, "--library-path", libraries, path.join(this.root, "usr/bin/systemd-nspawn")],
        ...["--boot", `--directory=${this.root}`, `--machine=${this.#name}`, "--keep-unit", "--register=no"],
        ...["--console=passive", "--link-journal=no", "--resolv-conf=off", "--timezone=off"],
        ...(network === undefined ? [] : ["--private-network"]),
      ],
      { stopTimeoutMs: LONG_WAIT.timeoutMs },
    );
    const pid = await eventually(async () => {
      const initPid = (await run("pgrep", ["--parent", `${nspawn.pid}`, "--exact", "systemd"])).stdout.trim();
      assert.notEqual(initPid, "", `The system has not booted: ${nspawn.output()}`);
      this.#booted = { nspawn, initPid };
      assert.match((await this.try("systemctl is-system-running --wait")).stdout, /running|degraded/);
      return initPid;
    }, LONG_WAIT);
    if (network !== undefined) connect(pid, network);
  }

  async shutDown(): Promise<void> {
    await this.#booted?.nspawn.stop();
    this.#booted = undefined;
    for (const folder of this.#cgroups.filter(existsSync))
      for (const group of globSync(`${folder}/**/cgroup.procs`).map(path.dirname).sort().reverse())
        await eventually(() => rmdirSync(group));
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.shutDown();
    rmSync(this.root, { recursive: true, force: true });
  }

  /** Runs a script as root in HOME, stopping at the first failed command. */
  try(script: string, wait: { readonly timeoutMs: number } = LONG_WAIT): Promise<RunResult> {
    const bash = [...CLEAN, "bash", "-e", "-o", "pipefail", "-c", `cd\n${script}`];
    if (this.#booted !== undefined)
      return run("nsenter", ["--all", `--target=${this.#booted.initPid}`, ...bash], wait);
    return run(
      "unshare",
      ["--mount", "--pid", "--fork", "--mount-proc", `--root=${this.root}`, ...bash],
      wait,
    );
  }

  /** Like try(), but returns the output. On failure, throws with the tail of the programs' logs. */
  async sh(script: string): Promise<string> {
    const { code, stdout, stderr } = await this.try(`exec 2>&1\n${script}`);
    if (code === 0) return stdout.trim();
    const journal = await this.try("journalctl --lines 25 --unit logagent --unit logstore");
    assert.fail(`${script}\nended with ${code}:\n${stdout}${stderr}\n${journal.stdout}`);
  }

  /** The current value of a unit property. */
  show(unit: string, property: string): Promise<string> {
    return this.sh(`systemctl show --value --property ${property} ${unit}`);
  }

  /** Translates a path inside the system to a path on this machine. */
  at(file: string): string {
    return path.join(this.root, file);
  }

  read(file: string): string {
    return readFileSync(this.at(file), "utf8");
  }

  write(file: string, content: string | Buffer): void {
    mkdirSync(path.dirname(this.at(file)), { recursive: true });
    writeFileSync(this.at(file), content);
  }

  get #name(): string {
    return path.basename(path.dirname(this.root));
  }

  get #cgroups(): readonly string[] {
    return CGROUPS.map((folder) => path.join(folder, this.#name));
  }
}

function connect(initPid: string, { bridge, address }: Network): void {
  const peer = ["peer", "name", "eth0", "netns", initPid];
  mustRun("ip", "link", "add", `veth${initPid}`, "up", "master", bridge, "type", "veth", ...peer);
  const ip = ["--net", `--target=${initPid}`, "ip"];
  mustRun("nsenter", ...ip, "address", "add", address, "dev", "eth0");
  mustRun("nsenter", ...ip, "link", "set", "eth0", "up");
}
