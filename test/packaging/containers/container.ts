/** A minimal container runtime built on util-linux. It applies no cgroup limits and no seccomp filter. */
import assert from "node:assert/strict";
import { mkdirSync, readFileSync } from "node:fs";
import path from "node:path";
import { unlessSystemError } from "../../../base/errors.ts";
import { type Exit, eventually, type RunResult, run, startProcess } from "../../support/process.ts";
import type { Image } from "./image.ts";
import type { Host } from "./network.ts";

export interface Mount {
  /** A folder on this machine. */
  readonly source: string;
  readonly target: string;
  readonly isReadOnly: boolean;
}

export interface ContainerSpec {
  readonly image: Image;
  readonly host: Host;
  readonly command: readonly string[];
  readonly env: Readonly<Record<string, string>>;
  readonly uid: number;
  readonly gid: number;
  readonly groups: readonly number[];
  /** The bounding set, without the `CAP_` prefix. Only root gets these, because runtimes set no ambient capabilities. */
  readonly capabilities: readonly string[];
  readonly isRootReadOnly: boolean;
  readonly mounts: readonly Mount[];
}

export interface Container {
  /** The host PID of its first process, or NaN if it exited immediately. */
  readonly pid: number;
  output(): string;
  /** Runs another command in the container, with the same privileges. */
  exec(command: readonly string[], stdin?: string): Promise<RunResult>;
  /** Waits for the container to exit, after sending `signal` to its first process if given. */
  end(signal?: "SIGTERM" | "SIGKILL"): Promise<Exit>;
}

export const LONG_WAIT = { timeoutMs: 120_000, intervalMs: 100 };

/** The command runs as PID 1 of its namespace. */
export async function startContainer(spec: ContainerSpec): Promise<Container> {
  const running = await startProcess("nsenter", launchOf(spec));
  const pid = await eventually(() => {
    const child = unlessSystemError(() =>
      readFileSync(`/proc/${running.pid}/task/${running.pid}/children`, "utf8"),
    );
    assert.notEqual(child, "");
    return Number(child);
  }, LONG_WAIT);
  const enter = [`--target=${pid}`, "--mount", "--net", "--pid", "--uts", "--root", "--wd"];
  return {
    pid,
    output: () => running.output(),
    exec: (command, stdin = "") => run("nsenter", [...enter, ...asUser(spec), ...command], { stdin }),
    end: (signal) => {
      if (signal !== undefined) process.kill(pid, signal);
      // The child's handle is unreferenced, so keep the event loop alive.
      const alive = setInterval(() => undefined, LONG_WAIT.intervalMs);
      return running.exited.finally(() => clearInterval(alive));
    },
  };
}

/** Runs a container to completion. */
export function runContainer(spec: ContainerSpec): Promise<RunResult> {
  return run("nsenter", launchOf(spec));
}

function launchOf(spec: ContainerSpec): string[] {
  const { image, host, mounts } = spec;
  const inside = (target: string) => path.join(image.root, target);
  for (const { target } of mounts) mkdirSync(inside(target), { recursive: true });
  const steps = [
    ["hostname", host.name],
    ["mount", "--bind", image.root, image.root],
    ["mount", "-t", "proc", "proc", inside("/proc")],
    ["mount", "--rbind", "/dev", inside("/dev")],
    ["mount", "--bind", "-o", "ro", host.hostsFile, inside("/etc/hosts")],
    ...mounts.map(({ source, target, isReadOnly }) => [
      ...["mount", "--bind", "-o", isReadOnly ? "ro" : "rw"],
      ...[source, inside(target)],
    ]),
    ...(spec.isRootReadOnly ? [["mount", "-o", "remount,bind,ro", image.root]] : []),
    ["exec", "chroot", image.root, ...asUser(spec), ...spec.command],
  ];
  const script = steps.map((words) => words.map(quoted).join(" ")).join("\n");
  const namespaces = ["--mount", "--uts", "--ipc", "--pid", "--fork", "--kill-child"];
  return [`--net=${host.namespace}`, "unshare", ...namespaces, "sh", "-ec", script];
}

/** setpriv and env come from the image. */
function asUser({ image, env, uid, gid, groups, capabilities }: ContainerSpec): string[] {
  const bounding = ["-all", ...capabilities.map((name) => `+${name.toLowerCase()}`)];
  return [
    ...["/usr/bin/setpriv", `--reuid=${uid}`, `--regid=${gid}`, `--groups=${[gid, ...groups].join()}`],
    ...[`--bounding-set=${bounding.join()}`, "--inh-caps=-all", "--no-new-privs", "--pdeathsig=keep"],
    ...["/usr/bin/env", "-i", ...Object.entries({ ...image.env, ...env }).map((pair) => pair.join("="))],
  ];
}

function quoted(word: string): string {
  return `'${word.replaceAll("'", "'\\''")}'`;
}
