/** What the suites of containers.test.ts share. */
import assert from "node:assert/strict";
import fs from "node:fs";
import path from "node:path";
import type { KafkaServer } from "../../support/kafka/broker.ts";
import { consumeAll } from "../../support/kafka/consume.ts";
import { eventually } from "../../support/process.ts";
import { type Container, LONG_WAIT } from "./container.ts";
import type { Image } from "./image.ts";
import type { Pod } from "./kubelet.ts";
import type { ProbeName } from "./manifests.ts";
import { BRIDGE_ADDRESS, type Network } from "./network.ts";

export interface Harness {
  readonly image: Image;
  readonly network: Network;
  readonly kafka: KafkaServer;
}

export const BROKER: string = `${BRIDGE_ADDRESS}:9092`;
export const STOPPED = { code: 0, signal: null } as const;

/** The topic's JSON records, once there are `count` distinct `pos` headers. */
export async function shipped(topic: string, count: number): Promise<Record<string, string>[]> {
  const records = await consumeAll({
    brokers: [BROKER],
    topic,
    until: (all) => new Set(all.map(({ headers }) => headers.pos)).size >= count,
    timeoutMs: LONG_WAIT.timeoutMs,
  });
  return records.map(({ value }) => JSON.parse(String(value)));
}

export async function succeeds(
  container: Container,
  command: readonly string[],
  stdin = "",
): Promise<string> {
  const { code, stdout, stderr } = await container.exec(command, stdin);
  assert.equal(code, 0, `${command.join(" ")}: ${stdout}${stderr}`);
  return stdout;
}

export async function untilProbeMatches(pod: Pod, probe: ProbeName, expected: RegExp): Promise<void> {
  await eventually(async () => {
    const response = await pod.probe(probe).catch(String);
    assert.match(response, expected, `${probe}: ${response}\n${pod.output()}`);
  }, LONG_WAIT);
}

/** Asserts that Node is PID 1, runs as `uid` without capabilities, and has a read-only root file system. */
export function assertConfined({ pid }: Container, uid: number): void {
  const status = fs.readFileSync(`/proc/${pid}/status`, "utf8");
  for (const line of [
    `Uid:\t${uid}\t`,
    "CapEff:\t0{16}$",
    "CapBnd:\t0{16}$",
    "NoNewPrivs:\t1$",
    "NSpid:.*\t1$",
  ])
    assert.match(status, new RegExp(`^${line}`, "m"));
  assert.equal(path.basename(fs.readlinkSync(`/proc/${pid}/exe`)), "node");
  assert.match(fs.readFileSync(`/proc/${pid}/mountinfo`, "utf8"), /^\S+ \S+ \S+ \S+ \/ ro,/m);
}
