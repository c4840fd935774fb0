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

/** Both programs log this when they serve. */
export const READY = "ready to serve client requests";

export type Program = "etcd" | "logstore";

/** The name, addresses and folder of one member. Either program can run there, one after another. */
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

/** Starts a member. It does not wait, because most members serve only when others have started too. */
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

/** Starts a member on each seat, and waits until all serve. They end with `stack`. */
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
  // A leader of etcd that stops by itself would first try to hand over.
  for (const member of members) stack.defer(async () => void (await member.kill()));
  await Promise.all(members.map((member) => member.waitForLine(READY)));
  return members;
}
