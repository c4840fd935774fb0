// Writes the state files of the other shippers, as their source code does.
import { hash } from "node:crypto";
import { copyFileSync, mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { DatabaseSync } from "node:sqlite";
import { temporaryFolder } from "../../../support/process.ts";

export interface Position {
  path: string;
  ino: bigint;
  dev: bigint;
  /** The bytes before the offset. */
  sent: Buffer;
  atMs: number;
}

/** Writes a state into `folder`, and returns the command's arguments for it. */
export type StateWriter = (folder: string, positions: readonly Position[]) => readonly string[];

const goTime = (ms: number) => [(ms % 1000) * 1e6 + 120 * 2 ** 32, Math.floor(ms / 1000)];

export function logInputState({ path, ino, dev, sent, atMs }: Position): readonly [string, object] {
  const FileStateOS = { inode: Number(ino), device: Number(dev) };
  const state = { source: path, offset: sent.byteLength, timestamp: goTime(atMs), ttl: -1, FileStateOS };
  return [`filebeat::logs::native::${ino}-${dev}`, state];
}

export function filestreamState(identity: "native" | "path" | "fingerprint") {
  return ({ path, ino, dev, sent, atMs }: Position): readonly [string, object] => {
    const isShort = identity === "fingerprint" && sent.byteLength < 1024;
    const fingerprint = hash("sha256", isShort ? sent.toString("hex") : sent.subarray(0, 1024));
    const id = { native: `${ino}-${dev}`, path, fingerprint }[identity];
    const meta = {
      source: path,
      identifier_name: identity,
      ...(isShort && { fingerprint: sent.toString("hex") }),
    };
    const state = { ttl: -1, updated: goTime(atMs), cursor: { offset: sent.byteLength }, meta };
    return [`filestream::my-id::${identity}::${id}`, state];
  };
}

/** A state without a value is removed. */
export function registryLog(changes: readonly (readonly [string, object?])[], firstId = 1): string {
  const lines = changes.flatMap(([k, v], at) => [
    { op: v ? "set" : "remove", id: firstId + at },
    { k, v },
  ]);
  return lines.map((line) => `${JSON.stringify(line)}\n`).join("");
}

/** The older half of the states are in the snapshot, and the others in the log. */
export function filebeat(stateOf: (position: Position) => readonly [string, object]): StateWriter {
  return (folder, positions) => {
    const registry = join(folder, "registry/filebeat");
    mkdirSync(registry, { recursive: true });
    const states = positions.toSorted((a, b) => a.atMs - b.atMs).map(stateOf);
    const snapshot = states.splice(0, states.length >> 1).map(([_key, state]) => ({ _key, ...state }));
    writeFileSync(join(registry, "700.json"), JSON.stringify(snapshot));
    writeFileSync(join(registry, "log.json"), registryLog(states, 701));
    return ["filebeat", folder];
  };
}

/** The rows are only in the `-wal` file, as after a crash. The table has no markers, as in older versions. */
export const fluentBit: StateWriter = (folder, positions) => {
  const file = join(temporaryFolder("sqlite"), "tail.db");
  using database = new DatabaseSync(file);
  database.exec(`PRAGMA journal_mode=WAL; PRAGMA synchronous=OFF;
    CREATE TABLE in_tail_files (id INTEGER PRIMARY KEY, name TEXT, offset INTEGER, inode INTEGER, created INTEGER, rotated INTEGER DEFAULT 0)`);
  const insert = database.prepare(
    "INSERT INTO in_tail_files (name, offset, inode, created) VALUES (?, ?, ?, ?)",
  );
  for (const { path, sent, ino, atMs } of positions)
    insert.run(path, sent.byteLength, ino, Math.floor(atMs / 1000));
  mkdirSync(folder, { recursive: true });
  for (const suffix of ["", "-wal", "-shm"]) copyFileSync(file + suffix, join(folder, `tail.db${suffix}`));
  return ["fluent-bit", join(folder, "tail.db")];
};

export function vector(strategy: "checksum" | "device_and_inode"): StateWriter {
  return (folder, positions) => {
    const checkpoints = positions.map(({ ino, dev, sent, atMs }) => {
      const fingerprint =
        strategy === "checksum"
          ? `{"first_lines_checksum":${crc64(sent.subarray(0, sent.indexOf("\n") + 1))}}`
          : `{"dev_inode":[${dev},${ino}]}`;
      return `{"fingerprint":${fingerprint},"position":${sent.byteLength},"modified":"${new Date(atMs).toISOString()}"}`;
    });
    mkdirSync(join(folder, "app"), { recursive: true });
    writeFileSync(join(folder, "app/checkpoints.json"), `{"version":"1","checkpoints":[${checkpoints}]}`);
    return ["vector", folder];
  };
}

/** CRC-64/ECMA-182 by polynomial division. */
export function crc64(bytes: Buffer): bigint {
  let rest = BigInt(`0x0${bytes.toString("hex")}`) << 64n;
  for (let bit = BigInt(bytes.byteLength * 8 - 1); bit >= 0n; bit -= 1n)
    if (rest >> (bit + 64n)) rest ^= 0x142f0e1eba9ea3693n << bit;
  return rest;
}
