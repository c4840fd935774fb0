import assert from "node:assert/strict";
import * as fs from "node:fs";
import path from "node:path";
import { type HarnessAgent, startAgent } from "../../support/harness.ts";
import { temporaryFolder } from "../../support/process.ts";
import { logrotateWith } from "../rotation/logrotate.ts";

export const DAYS = ["mon", "tue", "wed", "thu", "fri", "sat", "sun"] as const;
export type Day = (typeof DAYS)[number];

const WEEK_MS = 7 * 86_400_000;
const BATCH_LOGS_PER_DAY = 15;
/** The sizes of glibc's `struct lastlog` and `struct utmp` on x86-64. */
const RECORD_BYTES = { lastlog: 292, wtmp: 384 } as const;
const UID = 1000;

/**
 * A machine's logs, and the programs that write and remove them. Each folder is named after its topic. The logs that get overwritten
 * or cleaned up exist from the start with last week's modification time, because the test cannot wait for a file to grow old.
 */
export class Host implements AsyncDisposable {
  readonly id: string;
  readonly logs: string;
  readonly #out = temporaryFolder("out");
  /** By topic. */
  readonly #written = new Map<string, string[]>();
  #agent: HarnessAgent | undefined;

  constructor(root: string, id: string) {
    this.id = id;
    this.logs = path.join(root, id);
  }

  get agent(): HarnessAgent {
    assert.ok(this.#agent, `${this.id} has not booted`);
    return this.#agent;
  }

  async boot(endpoint: string, config: Readonly<Record<string, unknown>>): Promise<void> {
    const lastWeek = new Date(Date.now() - WEEK_MS);
    for (const file of DAYS.flatMap((day) => [`jobs/${day}.log`, ...batchLogs(day)])) {
      this.write(file, 10);
      fs.utimesSync(path.join(this.logs, file), lastWeek, lastWeek);
    }
    this.serve();
    this.logIn();
    const more = { ip: this.id, allow: [`${this.logs}/**`], ...config };
    this.#agent = await startAgent({ endpoint, sink: { type: "file", path: this.#out }, more });
  }

  /** Every line is unique. */
  write(file: string, count: number, flag: "a" | "w" = "a"): void {
    const [topic = ""] = file.split("/");
    const written = this.#written.get(topic) ?? [];
    const lines = Array.from({ length: count }, (_, at) => `${this.id} ${file} line ${written.length + at}`);
    this.#written.set(topic, [...written, ...lines]);
    fs.mkdirSync(path.dirname(path.join(this.logs, file)), { recursive: true });
    fs.writeFileSync(path.join(this.logs, file), `${lines.join("\n")}\n`, { flag });
  }

  serve(): void {
    this.write("web/access.log", 60);
    this.write("app/server.log", 30);
    this.write("system/syslog", 10);
    this.write("payments/payments.log", 2);
  }

  /** Overwrites the user's record in the sparse lastlog, and appends one to wtmp. */
  logIn(): void {
    const seconds = Math.floor(Date.now() / 1000);
    const last = Buffer.alloc(RECORD_BYTES.lastlog);
    last.writeUInt32LE(seconds);
    last.write("pts/0", 4);
    const fd = fs.openSync(`${this.logs}/system/lastlog`, fs.constants.O_WRONLY | fs.constants.O_CREAT);
    fs.writeSync(fd, last, 0, last.length, UID * last.length);
    fs.closeSync(fd);
    const session = Buffer.alloc(RECORD_BYTES.wtmp);
    session.writeUInt16LE(7); // USER_PROCESS
    session.write("pts/0", 8);
    session.write("alice", 44);
    session.writeUInt32LE(seconds, 340);
    session.set([10, 0, 0, 7], 348); // The address has a newline byte.
    fs.appendFileSync(`${this.logs}/system/wtmp`, session);
    this.write("system/auth.log", 2);
  }

  /** Like `job > $(date +%a).log`. The new log is shorter than the old one, as long, or longer. */
  runDailyJob(day: Day): void {
    this.write(`jobs/${day}.log`, 7 + DAYS.indexOf(day), "w");
    this.write(`batch/new-${day}.log`, 10);
    this.write("app/quiet.log", 5);
  }

  cleanUp(day: Day): void {
    for (const file of batchLogs(day)) fs.rmSync(path.join(this.logs, file));
  }

  async rotate(): Promise<void> {
    const directives = {
      "web/access.log": ["create", "compress", "delaycompress"],
      "app/server.log": ["create", "compress"],
      "app/quiet.log": ["copytruncate", "compress"],
      "system/syslog": ["create", "compress", "delaycompress"],
      "system/auth.log": ["create"],
      "system/wtmp": ["create"],
    };
    const sections = Object.entries(directives).map(
      ([file, lines]) => `${this.logs}/${file} {\nrotate 4\n${lines.join("\n")}\n}\n`,
    );
    const logrotate = await logrotateWith(sections.join(""));
    await logrotate();
  }

  delivered(topic: string): ReadonlySet<string> {
    return new Set(fs.readFileSync(`${this.#out}/${topic}.log`, "utf8").split("\n").slice(0, -1));
  }

  /** Every line is in its topic, and nothing else is. */
  assertDelivered({ except }: { readonly except?: string } = {}): void {
    for (const [topic, lines] of this.#written) {
      if (topic === except) continue;
      const delivered = this.delivered(topic);
      const missing = lines.filter((line) => !delivered.has(line));
      const unexpected = [...delivered.difference(new Set(lines))];
      assert.deepEqual({ missing, unexpected }, { missing: [], unexpected: [] });
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await this.#agent?.[Symbol.asyncDispose]();
  }
}

function batchLogs(day: Day): string[] {
  return Array.from({ length: BATCH_LOGS_PER_DAY }, (_, at) => `batch/old-${day}-${at}.log`);
}
