import assert from "node:assert/strict";
import * as fs from "node:fs";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { eventually, runBin, spawnBin, temporaryFolder } from "../../../support/process.ts";
import type { Position } from "./states.ts";

/** Longer than the tolerance for file times. */
const TICK_MS = 50;

/** Waits until files get clearly later times. */
export async function nextTick(): Promise<void> {
  const untilMs = Date.now() + TICK_MS;
  await eventually(() => assert.ok(Date.now() > untilMs));
}

/** One log in its own directory, with the positions of a shipper that has read it. All lines have one length. */
export class Log {
  readonly topic: string;
  readonly folder: string;
  readonly positions: Position[] = [];
  /** The lines that the agent has to ship, in order. */
  unsent: string[] = [];
  #lines = 0;

  constructor(root: string, topic: string) {
    this.topic = topic;
    this.folder = join(root, topic);
    fs.mkdirSync(this.folder, { recursive: true });
  }

  path(name = "app.log"): string {
    return join(this.folder, name);
  }

  write(count: number, name = "app.log"): void {
    const lines = Array.from({ length: count }, () => {
      this.#lines += 1;
      return `${this.topic} ${String(this.#lines).padStart(4, "0")} GET /index.html 200 the same user agent on every line`;
    });
    fs.appendFileSync(this.path(name), lines.map((line) => `${line}\n`).join(""));
    this.unsent.push(...lines);
  }

  /** The old shipper sends all that is written, and saves its position in this file. */
  ship(name = "app.log"): Position {
    const path = this.path(name);
    const { ino, dev } = fs.statSync(path, { bigint: true });
    const position = { path, ino, dev, sent: fs.readFileSync(path), atMs: Date.now() };
    this.positions.push(position);
    this.unsent = [];
    return position;
  }

  rename(from: string, to: string): void {
    fs.renameSync(this.path(from), this.path(to));
  }

  copytruncate(to: string): void {
    fs.copyFileSync(this.path(), this.path(to));
    fs.truncateSync(this.path());
  }

  /** Keeps the mtime, as gzip does. */
  compress(name: string, to = `${name}.gz`): void {
    const { atimeMs, mtimeMs } = fs.statSync(this.path(name));
    fs.writeFileSync(this.path(to), gzipSync(fs.readFileSync(this.path(name))));
    fs.utimesSync(this.path(to), atimeMs / 1000, mtimeMs / 1000);
    fs.rmSync(this.path(name));
  }
}

/** An agent without a store, whose sink is a directory. */
export class Host {
  readonly folder = temporaryFolder("take-over");
  readonly logs = join(this.folder, "logs");
  readonly state = join(this.folder, "state");
  readonly dataDir = join(this.folder, "data");
  readonly config = join(this.folder, "agent.yaml");

  configure(collect: readonly object[] | undefined, more: object = {}): void {
    const sink = { type: "file", path: join(this.folder, "out") };
    const config = { ip: "host", http: "off", dataDir: this.dataDir, allow: [`${this.logs}/**`], sink };
    fs.writeFileSync(this.config, JSON.stringify({ ...config, collect, ...more }));
  }

  takeOver(...args: readonly string[]) {
    return runBin("logagent", ["take-over", ...args, "--config", this.config]);
  }

  startAgent() {
    return spawnBin("logagent", ["run", "--config", this.config], { readyLine: "agent is ready" });
  }

  shipped({ topic }: Log): readonly string[] {
    return linesOf(join(this.folder, "out", `${topic}.log`));
  }

  losses(): readonly string[] {
    return linesOf(join(this.dataDir, "checkpoints", "losses.jsonl"));
  }
}

/** The name, content and times of everything in a directory. */
export function snapshotOf(folder: string): unknown {
  return ["", ...fs.readdirSync(folder, { recursive: true, encoding: "utf8" }).sort()].map((name) => {
    const stats = fs.statSync(join(folder, name));
    return [name, stats.mtimeMs, stats.ctimeMs, stats.isFile() && fs.readFileSync(join(folder, name))];
  });
}

function linesOf(path: string): readonly string[] {
  return fs.existsSync(path) ? fs.readFileSync(path, "utf8").split("\n").slice(0, -1) : [];
}
