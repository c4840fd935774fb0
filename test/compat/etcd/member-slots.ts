import path from "node:path";
import { etcdProgram } from "../../support/etcd/etcd.ts";
import {
  freePort,
  type RunningProcess,
  type StartOptions,
  spawnBin,
  startProcess,
  temporaryFolder,
} from "../../support/process.ts";

/** Both programs log this when they are ready. */
export const READY = "ready to serve client requests";

export type Program = "etcd" | "logstore";

/** The name, addresses and data folder of one member. Either program can be started in it. */
export interface MemberSlot {
  readonly name: string;
  readonly endpoint: string;
  readonly peerUrl: string;
  readonly dataFolder: string;
}

export async function newSlot(name: string): Promise<MemberSlot> {
  const url = async () => `http://127.0.0.1:${await freePort()}`;
  return {
    name,
    endpoint: await url(),
    peerUrl: await url(),
    dataFolder: path.join(temporaryFolder(name), "data"),
  };
}

export function initialClusterFlag(slots: readonly MemberSlot[]): string {
  return `--initial-cluster=${slots.map(({ name, peerUrl }) => `${name}=${peerUrl}`).join()}`;
}

/** Starts a member without waiting, because it usually becomes ready only after its peers have started. */
export async function launch(
  program: Program,
  { name, endpoint, peerUrl, dataFolder }: MemberSlot,
  args: readonly string[],
  options: StartOptions = {},
): Promise<RunningProcess> {
  const flags = [
    `--name=${name}`,
    `--data-dir=${dataFolder}`,
    `--listen-client-urls=${endpoint}`,
    `--advertise-client-urls=${endpoint}`,
    `--listen-peer-urls=${peerUrl}`,
    `--initial-advertise-peer-urls=${peerUrl}`,
    ...args,
  ];
  return program === "etcd"
    ? startProcess(await etcdProgram("etcd"), flags, options)
    : spawnBin("logstore", flags, options);
}

/** Starts a member in each slot and waits until all are ready. Disposing `stack` kills them. */
export async function launchAll(
  program: Program,
  slots: readonly MemberSlot[],
  {
    stack,
    args,
    ...options
  }: StartOptions & { readonly stack: AsyncDisposableStack; readonly args: readonly string[] },
): Promise<RunningProcess[]> {
  const members = await Promise.all(slots.map((slot) => launch(program, slot, args, options)));
  // Kill, because on SIGTERM an etcd leader first tries to transfer leadership.
  for (const member of members) stack.defer(async () => void (await member.kill()));
  await Promise.all(members.map((member) => member.waitForLine(READY)));
  return members;
}
