import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { type EtcdServer, etcdProgram, startEtcd } from "../support/etcd.ts";
import { logctl } from "./run-logctl.ts";

/** The same on both, so that ids are too. Nobody connects to these addresses. */
const FLAGS = [
  "--initial-advertise-peer-urls=http://store.example:2380",
  "--initial-cluster=one=http://store.example:2380",
  "--advertise-client-urls=http://store.example:2379",
  "--bcrypt-cost=4",
];
const RUN_MS_MAX = 60_000;

/** A line is split at its blanks, and `''` is an empty word. `$ENDPOINT` is the tool's own etcd. */
export type Step = string | { readonly line: string; readonly stdin?: string; readonly code?: 1 | 2 };

interface Output {
  readonly code: number | null;
  readonly stdout: Buffer;
  readonly stderr: string;
}

/** etcdctl and logctl, each on a real etcd of its own. Their output is compared as bytes. */
export class TwoTools implements AsyncDisposable {
  readonly #ofEtcdctl: EtcdServer;
  readonly #ofLogctl: EtcdServer;

  private constructor(ofEtcdctl: EtcdServer, ofLogctl: EtcdServer) {
    this.#ofEtcdctl = ofEtcdctl;
    this.#ofLogctl = ofLogctl;
  }

  static async start(): Promise<TwoTools> {
    return new TwoTools(await startEtcd({ args: FLAGS }), await startEtcd({ args: FLAGS }));
  }

  /** A step's `code` is that of logctl, where etcdctl fails with another number. */
  async compare(steps: readonly Step[]): Promise<void> {
    for (const step of steps) {
      const { line, stdin = "", code } = typeof step === "string" ? { line: step } : step;
      const ask = async ({ endpoint }: EtcdServer, tool: typeof etcdctlBytes) => {
        const args = line.split(" ").map((word) => word.replace("''", "").replaceAll("$ENDPOINT", endpoint));
        // etcdctl refuses a variable beside its flag.
        const env = line.includes("--endpoints") ? {} : { ETCDCTL_ENDPOINTS: endpoint };
        return comparable(await tool(args, { env, stdin }), endpoint);
      };
      const [expected, actual] = await Promise.all([
        ask(this.#ofEtcdctl, etcdctlBytes),
        ask(this.#ofLogctl, logctl),
      ]);
      if (code !== undefined) assert.notEqual(expected.code, 0, line);
      assert.deepEqual({ line, ...actual }, { line, ...expected, code: code ?? expected.code });
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all([this.#ofEtcdctl.stop(), this.#ofLogctl.stop()]);
  }
}

/** The line in each format that it has. */
export function inFormats(line: string, formats = ["simple", "json", "fields", "protobuf"]): Step[] {
  return formats.map((format) => `${line} -w ${format}`);
}

/** Lines that are wrong usage. */
export function wrong(...lines: readonly string[]): Step[] {
  return lines.map((line) => ({ line, code: 2 }));
}

async function etcdctlBytes(
  args: readonly string[],
  { env, stdin }: { readonly env: Readonly<Record<string, string | undefined>>; readonly stdin: string },
): Promise<Output> {
  const program = await etcdProgram("etcdctl");
  const options = { env: { ...process.env, ...env }, encoding: "buffer", timeout: RUN_MS_MAX } as const;
  return new Promise((resolve) => {
    const child = execFile(program, args, options, (_, stdout, stderr) =>
      resolve({ code: child.exitCode, stdout, stderr: stderr.toString() }),
    );
    // A command that does not read its input closes the pipe.
    child.stdin?.on("error", () => undefined).end(stdin);
  });
}

function comparable({ code, stdout, stderr }: Output, endpoint: string) {
  const same = (text: string) =>
    text.replaceAll(endpoint, "ENDPOINT").replaceAll(/took [\d.]+\S{0,2}s/g, "took TIME");
  // etcdctl logs its connection as JSON, and lets stty complain of an input that is no terminal.
  return {
    code,
    stdout: same(stdout.toString("latin1")),
    stderr: same(stderr.replace(/^(\{.*\}|stty: .*)\n/gm, "")),
  };
}
