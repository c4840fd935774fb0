import { type ChildProcess, spawn } from "node:child_process";
import { createInterface } from "node:readline";
import { cancelKillOnExit, killOnExit } from "../../../scripts/demo/reaper.ts";
import { run } from "../../../test/support/process.ts";
import { numberOf } from "./count.ts";

export interface Source {
  readonly broker: string;
  readonly topic: string;
  /** The records are lines as JSON strings. */
  readonly quotesLines?: boolean | undefined;
  /** The environment for kcat. */
  readonly env: Readonly<Record<string, string>>;
}

/** Consumes a topic with kcat, so that a fault can wait for specific lines. */
export class TopicFollower implements Disposable {
  readonly seen = new Set<number>();
  readonly #kcat: ChildProcess;

  constructor(source: Source) {
    // -E keeps kcat running while the broker is down.
    const args = [...argumentsOf(source), "-u", "-E", "-X", "reconnect.backoff.max.ms=1000"];
    const kcat = spawn("kcat", args, { env: source.env, stdio: ["ignore", "pipe", "ignore"] });
    const { pid } = kcat;
    if (pid === undefined) throw new Error("kcat cannot be started");
    killOnExit(pid);
    kcat.once("exit", () => cancelKillOnExit(pid));
    createInterface(kcat.stdout).on("line", (record) => {
      this.seen.add(numberOf(lineIn(record, source)));
    });
    this.#kcat = kcat;
  }

  [Symbol.dispose](): void {
    this.#kcat.kill("SIGKILL");
  }
}

/** Rereads all committed records from the start. The verdict is based on these. */
export async function recordsOf(source: Source): Promise<string[]> {
  const { code, stdout, stderr } = await run("kcat", [...argumentsOf(source), "-e"], { env: source.env });
  if (code !== 0) throw new Error(`kcat cannot read ${source.topic}: ${stderr}`);
  return stdout
    .split("\n")
    .slice(0, -1)
    .map((record) => lineIn(record, source));
}

/** The trials' lines have nothing that JSON escapes. */
function lineIn(record: string, { quotesLines }: Source): string {
  return quotesLines === true ? record.slice(1, -1) : record;
}

function argumentsOf({ broker, topic }: Source): string[] {
  return ["-C", "-q", "-b", broker, "-t", topic, "-o", "beginning", "-X", "isolation.level=read_committed"];
}
