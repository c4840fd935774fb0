import assert from "node:assert/strict";
import path from "node:path";
import { splitWords } from "../../../../ctl/format/go-text.ts";
import { StoreClient } from "../../../../store/client/client.ts";
import { memberId } from "../../../../store/membership/member-id.ts";
import { type RunningStore, STORES } from "../../../support/etcd/stores.ts";
import { eventually, temporaryFolder } from "../../../support/process.ts";
import { normalize, protobufText } from "./normalize.ts";
import type { FullStep } from "./steps.ts";
import { type Output, TOOLS } from "./tools.ts";

/** The same on all sides, so that member and cluster IDs match. It is never dialed. */
export const FIRST_PEER_URL = "http://store.example:2380";
/** Chosen to give the first member a very small ID, so that it always sorts first in member lists. */
const TOKEN = "tour-984834";
const FIRST_ID = memberId([FIRST_PEER_URL], TOKEN);
const FLAGS = [
  `--initial-advertise-peer-urls=${FIRST_PEER_URL}`,
  `--initial-cluster=one=${FIRST_PEER_URL}`,
  `--initial-cluster-token=${TOKEN}`,
  "--bcrypt-cost=4",
];
const WAIT = { timeoutMs: 120_000 };
const CALL = { signal: new AbortController().signal };

export interface SideOptions {
  readonly tool: keyof typeof TOOLS;
  readonly server: "etcd" | "logstore";
  /** Substituted for `$PEER1`, `$PEER2` and so on. */
  readonly peerUrls: readonly string[];
}

/** One tool with its own store. */
export class Side implements AsyncDisposable {
  readonly options: SideOptions;
  readonly #store: RunningStore;
  /** For inspecting the store independently of the tool. */
  readonly #client: StoreClient;
  readonly #file = path.join(temporaryFolder("tour"), "file");
  readonly #ids: bigint[] = [];
  readonly #newest = { lease: 0n, member: 0n };

  private constructor(options: SideOptions, store: RunningStore) {
    this.options = options;
    this.#store = store;
    const limits = { tryTimeoutMs: WAIT.timeoutMs, callTimeoutMs: WAIT.timeoutMs };
    this.#client = StoreClient.create({ endpoints: [store.endpoint], limits });
  }

  static async start(options: SideOptions): Promise<Side> {
    const { start } = STORES.find(({ name }) => name === options.server) ?? assert.fail(options.server);
    return new Side(
      options,
      await start(options.server === "etcd" ? [...FLAGS, "--unsafe-no-fsync"] : FLAGS),
    );
  }

  /** Runs the step and returns its output, with IDs and times masked. */
  async run(step: FullStep): Promise<Output> {
    const output = await this.#runInAnyFormat(step);
    await this.#learnIds(step, output);
    if (step.revokesLeases) {
      for (const id of (await this.#client.leases(CALL)).ids) await this.#client.leaseRevoke(id, CALL);
    }
    const own = { texts: { $ENDPOINT: this.#store.endpoint, $FILE: this.#file }, ids: this.#ids };
    const same = (text: string): string => (step.same ?? String)(normalize(text, own));
    const isBinary = step.line.includes("-w protobuf");
    const code =
      output.code !== 0 && this.options.tool === "etcdctl" ? (step.code ?? output.code) : output.code;
    if (step.isTimed) assert.equal(code, output.stdout.endsWith("\nPASS\n") ? 0 : 1, output.stdout);
    return {
      code: step.isTimed ? 0 : code,
      stdout: same(isBinary ? protobufText(output.stdout) : output.stdout),
      stderr: same(output.stderr),
    };
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#client.close();
    await this.#store[Symbol.asyncDispose]();
  }

  /**
   * logctl rejects an unsupported format before it sends the request, etcdctl afterwards. To keep the stores in sync,
   * logctl repeats the command with `-w simple`. If that fails, etcdctl has hit the same error.
   */
  async #runInAnyFormat(step: FullStep): Promise<Output> {
    const output = await this.#runOnce(step);
    if (this.options.tool === "etcdctl" || !output.stderr.includes("not supported as output format"))
      return output;
    const again = await this.#runOnce({ ...step, line: step.line.replace(/-w \w+/, "-w simple") });
    return again.code !== 0 && again.stdout === "" ? again : output;
  }

  async #runOnce({ line, stdin = "", env, until }: FullStep): Promise<Output> {
    const interrupt = new AbortController();
    const seen = { stdout: "", client: this.#client };
    let hasEnded = false;
    const running = TOOLS[this.options.tool]({
      args: splitWords(await this.#substitute(line)),
      stdin: await this.#substitute(stdin),
      env: {
        // etcdctl rejects a variable that is also set by a flag.
        ...(line.includes("--endpoints") ? {} : { ETCDCTL_ENDPOINTS: this.#store.endpoint }),
        ETCDCTL_COMMAND_TIMEOUT: "60s",
        ETCDCTL_DIAL_TIMEOUT: "60s",
        ...env,
      },
      interrupt: interrupt.signal,
      onOut: (soFar) => {
        seen.stdout = soFar;
      },
    }).finally(() => {
      hasEnded = true;
    });
    if (until === undefined) return running;
    await eventually(async () => assert.ok(hasEnded || (await until(seen)), line), WAIT).finally(() =>
      interrupt.abort(),
    );
    return running;
  }

  async #substitute(text: string): Promise<string> {
    const revision = text.includes("$REVISION") ? (await this.#client.get("any", CALL)).header.revision : 0;
    return text
      .replaceAll("$ENDPOINT", this.#store.endpoint)
      .replaceAll("$FILE", this.#file)
      .replaceAll("$REVISION", String(revision))
      .replaceAll("$LEASE", this.#newest.lease.toString(16))
      .replaceAll("$ADDED", this.#newest.member.toString(16))
      .replaceAll("$FIRST", FIRST_ID.toString(16))
      .replaceAll(/\$PEER(\d+)/g, (word, number) => this.options.peerUrls[number - 1] ?? assert.fail(word));
  }

  /** Some formats omit a new ID, so it is read from the store. A lock's lease is already gone and is parsed from its key. */
  async #learnIds({ line }: FullStep, { stdout }: Output): Promise<void> {
    const learn = (kind: "lease" | "member", ids: readonly bigint[]): void => {
      for (const id of ids.filter((one) => one !== FIRST_ID && !this.#ids.includes(one))) {
        this.#ids.push(id);
        this.#newest[kind] = id;
      }
    };
    if (line.includes("lease grant")) learn("lease", (await this.#client.leases(CALL)).ids);
    if (line.includes("member add")) {
      const { members } = await this.#client.memberList({ ...CALL, linearizable: false });
      learn(
        "member",
        members.map(({ id }) => id),
      );
    }
    const held = /queue\/([0-9a-f]{8,16})/.exec(stdout)?.[1];
    if (held !== undefined) learn("lease", [BigInt(`0x${held}`)]);
  }
}
