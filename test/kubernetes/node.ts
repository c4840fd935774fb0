/** Runs commands on the node that node.sh starts, and consumes its Kafka topics. */
import assert from "node:assert/strict";
import { spawn } from "node:child_process";
import path from "node:path";
import { createInterface } from "node:readline";
import { root } from "../packaging/deploy/deployed-files.ts";
import { run } from "../support/process.ts";

export const NODE_SCRIPT = path.join(import.meta.dirname, "node.sh");
export const NODE_NAME = "node1";
export const NODE_IP = "10.88.7.1";
export const BROKER = `${NODE_IP}:9092`;
export const WAIT = { timeoutMs: 180_000, intervalMs: 1_000 };
/** Covers the first build of the images. */
const COMMAND_TIMEOUT_MS = 1_200_000;

export interface JsonRecord {
  readonly line: string;
  readonly stream?: string;
  readonly host: string;
  readonly kubernetes?: { readonly labels?: Readonly<Record<string, string>> } & Record<string, unknown>;
  readonly [field: string]: unknown;
}

/** Returns the command's stdout, and fails unless it exits with 0. */
export async function succeed(command: string, args: readonly string[], stdin = ""): Promise<string> {
  const { code, stdout, stderr } = await run(command, args, {
    cwd: root,
    stdin,
    timeoutMs: COMMAND_TIMEOUT_MS,
  });
  assert.equal(code, 0, `${command} ${args.join(" ")}\n${stdout}${stderr}`);
  return stdout;
}

/** Runs a bash script inside the node, in the root of the clone. It stops at the first command that fails. */
export function shell(script: string, stdin = ""): Promise<string> {
  return succeed(NODE_SCRIPT, ["in", "bash", "-eo", "pipefail", "-c", script], stdin);
}

/** A topic, and the records that kcat has consumed from it so far. */
export class Topic {
  readonly records: JsonRecord[] = [];
  #close: (() => void) | undefined;

  /** Creates the topic if needed, and consumes it from the beginning. */
  async open(name: string): Promise<void> {
    await shell(`until kcat -b ${BROKER} -L -t ${name} | grep 'partition 0, leader 1'; do sleep 1; done`);
    const args = ["in", "kcat", "-b", BROKER, "-C", "-t", name, "-o", "beginning", "-u", "-q"];
    // nsenter does not forward signals, so close() signals the process group.
    const kcat = spawn(NODE_SCRIPT, args, { detached: true, stdio: ["ignore", "pipe", "inherit"] });
    createInterface(kcat.stdout).on("line", (line) => this.records.push(JSON.parse(line) as JsonRecord));
    this.#close = () => {
      if (kcat.pid !== undefined && kcat.exitCode === null) process.kill(-kcat.pid);
    };
  }

  close(): void {
    this.#close?.();
    this.#close = undefined;
  }
}

/** Fails if a placeholder is missing, so that an edit to the docs cannot make a test connect to another address. */
export function replaced(text: string, changes: Readonly<Record<string, string>>): string {
  return Object.entries(changes).reduce((result, [example, own]) => {
    assert.ok(result.includes(example), `${example} is not in:\n${result}`);
    return result.replaceAll(example, own);
  }, text);
}
