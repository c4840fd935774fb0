import { type ChildProcessWithoutNullStreams, spawn } from "node:child_process";
import { once } from "node:events";
import path from "node:path";
import { createInterface } from "node:readline";
import { ensureKafka } from "../../../support/deps/programs.js";
import { QUICK_JVM } from "../../../support/kafka/node.ts";

const PROGRAM = path.join(import.meta.dirname, "../../../support/kafka/ReadCommitted.java");
const ERROR_CHARACTERS_MAX = 4_000;

export interface CommittedRecord {
  readonly partition: number;
  /** The `path` header. */
  readonly path: string;
  readonly text: string;
}

export interface Outcomes {
  commits: number;
  aborts: number;
}

/** Kafka's Java consumer, which shares no code with the agent. It handles one request at a time. */
export class JavaConsumer implements AsyncDisposable {
  readonly #child: ChildProcessWithoutNullStreams;
  readonly #closed: Promise<unknown>;
  readonly #lines: AsyncIterator<string>;
  readonly #outcomes = new Map<string, Outcomes>();
  #turn: Promise<unknown> = Promise.resolve();
  #errors = "";

  private constructor(child: ChildProcessWithoutNullStreams) {
    this.#child = child;
    this.#closed = once(child, "close");
    this.#lines = createInterface({ input: child.stdout })[Symbol.asyncIterator]();
    // The next request reports the exit and its cause.
    child.stdin.on("error", () => undefined);
    child.stderr.on("data", (chunk) => {
      this.#errors = `${this.#errors}${chunk}`.slice(-ERROR_CHARACTERS_MAX);
    });
  }

  /** The JVM exits when its stdin closes, so it cannot outlive this process. */
  static async start(broker: string): Promise<JavaConsumer> {
    const part = await ensureKafka();
    if (part.kind !== "jars") throw new Error("Kafka's consumer cannot be run: install Java 25 and Maven");
    const flags = [...QUICK_JVM, "-Xmx256m", "-Dorg.slf4j.simpleLogger.defaultLogLevel=error"];
    const child = spawn("java", [...flags, "-cp", path.join(part.folder, "*"), PROGRAM, broker]);
    await once(child, "spawn");
    return new JavaConsumer(child);
  }

  /** The topic's new `read_committed` records since the last call. */
  async committed(topic: string): Promise<CommittedRecord[]> {
    return (await this.#request(`committed ${topic}`)).map((line) => {
      const [partition, file = "", ...text] = line.split("\t");
      return { partition: Number(partition), path: file, text: text.join("\t") };
    });
  }

  /** The number of new `read_uncommitted` records since the last call. */
  async countAll(topic: string): Promise<number> {
    return Number(await this.#request(`all ${topic}`));
  }

  async hasOpenTransaction(topic: string): Promise<boolean> {
    return Number(await this.#request(`open ${topic}`)) > 0;
  }

  /** Counts this ID's commits and aborts in the coordinator's transaction log. */
  async outcomes(transactionalId: string): Promise<Outcomes> {
    for (const line of await this.#request("outcomes")) {
      const [outcome, id = ""] = line.split("\t");
      const counts = this.#outcomes.get(id) ?? { commits: 0, aborts: 0 };
      counts[outcome === "commit" ? "commits" : "aborts"] += 1;
      this.#outcomes.set(id, counts);
    }
    return this.#outcomes.get(transactionalId) ?? { commits: 0, aborts: 0 };
  }

  async lowerTransactionVersion(version: number): Promise<void> {
    await this.#request(`version ${version}`);
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#child.kill("SIGKILL");
    await this.#closed;
  }

  #request(command: string): Promise<string[]> {
    const response = this.#turn.then(async () => {
      this.#child.stdin.write(`${command}\n`);
      const lines: string[] = [];
      for (let next = await this.#lines.next(); !next.done; next = await this.#lines.next()) {
        if (next.value === "") return lines;
        lines.push(next.value);
      }
      await this.#closed;
      throw new Error(`Kafka's consumer ended at "${command}": ${this.#errors}`);
    });
    this.#turn = response;
    return response;
  }
}
