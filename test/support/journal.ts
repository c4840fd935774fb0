import assert from "node:assert/strict";
import { spawnSync } from "node:child_process";
import { mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import path from "node:path";
import { ensureJournalTools } from "./deps/journal-tools.js";
import { temporaryFolder } from "./process.ts";

export const JOURNAL_TOOLS = await ensureJournalTools();
export const JOURNAL_ENV = { LD_LIBRARY_PATH: JOURNAL_TOOLS.libraries.join(":") };
/** A shell command. */
export const REAL_JOURNALCTL = `env LD_LIBRARY_PATH='${JOURNAL_ENV.LD_LIBRARY_PATH}' '${JOURNAL_TOOLS.journalctl}'`;

export type Fields = Readonly<Record<string, string | Buffer | readonly string[]>>;

const bin = temporaryFolder("journalctl");
process.env.PATH = `${bin}:${process.env.PATH}`;
setJournalctl();

/** Replaces `journalctl` on this process's PATH with a shell script. By default, it runs the real program. */
export function setJournalctl(script = `exec ${REAL_JOURNALCTL} "$@"`): void {
  writeFileSync(path.join(bin, "journalctl"), `#!/bin/sh\n${script}\n`, { mode: 0o755 });
}

/** A folder of real journal files, written by systemd-journal-remote. */
export class TestJournal {
  readonly folder: string;
  /** The timestamp of the next entry. */
  timeUs = 1_700_000_000_000_000;
  #monotonicUs = 1;
  #boots = 1;

  constructor(folder = temporaryFolder("journal")) {
    mkdirSync(folder, { recursive: true });
    this.folder = folder;
  }

  get active(): string {
    return path.join(this.folder, "system.journal");
  }

  /** Oldest first. */
  get archived(): string[] {
    const names = readdirSync(this.folder).filter((name) => name.includes("@"));
    return names.sort().map((name) => path.join(this.folder, name));
  }

  /** A string is shorthand for an entry with only a MESSAGE field. */
  write(entries: readonly (string | Fields)[], file = this.active): void {
    const input = Buffer.concat(
      entries.flatMap((one) => this.#exported(typeof one === "string" ? { MESSAGE: one } : one)),
    );
    const { status, stderr } = spawnSync(JOURNAL_TOOLS.remote, [`--output=${file}`, "-"], {
      input,
      env: JOURNAL_ENV,
    });
    assert.equal(status, 0, String(stderr));
  }

  /** Writes an entry with enough distinct field names to overfill the field hash table, which triggers a rotation. */
  writeLastOfFile(message: string): void {
    this.write([
      { MESSAGE: message, ...Object.fromEntries(numbered("F", 0, 260).map((name) => [name, "x"])) },
    ]);
  }

  reboot(): void {
    this.#boots += 1;
    this.#monotonicUs = 1;
  }

  /** The messages that journalctl prints. */
  shown(...args: readonly string[]): string[] {
    const all = [`--directory=${this.folder}`, "--output=cat", "--quiet", ...args];
    const { stdout } = spawnSync(JOURNAL_TOOLS.journalctl, all, { env: JOURNAL_ENV, encoding: "utf8" });
    return stdout.split("\n").slice(0, -1);
  }

  /** The PIDs of the journalctl processes that follow this journal. */
  followers(): number[] {
    const follows = (pid: string) => {
      try {
        return readFileSync(`/proc/${pid}/cmdline`, "latin1").includes(`\0--directory=${this.folder}\0`);
      } catch {
        return false;
      }
    };
    return readdirSync("/proc")
      .filter((name) => /^\d+$/.test(name) && follows(name))
      .map(Number);
  }

  #exported(fields: Fields): Buffer[] {
    const boot = this.#boots.toString(16).padStart(32, "b");
    const head = `__REALTIME_TIMESTAMP=${this.timeUs++}\n__MONOTONIC_TIMESTAMP=${this.#monotonicUs++}\n_BOOT_ID=${boot}\n`;
    const rest = Object.entries(fields).flatMap(([name, values]) =>
      [values].flat().map((value) => exportedField(name, value)),
    );
    return [Buffer.from(head), ...rest, Buffer.from("\n")];
  }
}

/** `a0`, `a1`, … */
export function numbered(prefix: string, from: number, to: number): string[] {
  return Array.from({ length: to - from }, (_, i) => `${prefix}${from + i}`);
}

function exportedField(name: string, value: string | Buffer): Buffer {
  if (typeof value === "string" && !value.includes("\n")) return Buffer.from(`${name}=${value}\n`);
  const size = Buffer.alloc(8);
  size.writeBigUInt64LE(BigInt(Buffer.byteLength(value)));
  return Buffer.concat([Buffer.from(`${name}\n`), size, Buffer.from(value), Buffer.from("\n")]);
}
