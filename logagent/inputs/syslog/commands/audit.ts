import { readdir, stat } from "node:fs/promises";
import { join } from "node:path";
import { z } from "zod";
import { CodedError, errorCode, errorMessage, fileProblem } from "../../../../base/errors.ts";
import { nodeDisk } from "../../../../base/fs/node-disk.ts";
import { dataPath } from "../../../state/data-files.ts";
import { type JournaledLoss, weightOf } from "../../../state/losses/loss-codec.ts";
import { versionedFile } from "../../../state/versioned-file.ts";

// See docs/file-formats.md for the layout. The audit reads only file names, sizes and the acked position.
const FOLDER_NAME = /^(tcp|udp|tls)-(.+)-(\d+)$/;
const SEGMENT_NAME = /^(\d{16})-[0-9a-z]+\.seg$/;
const STATE_VERSION = 1;
const stateSchema = z.object({ acked: z.int().min(0) });

/** The account of a syslog port that has a buffer on disk. */
export interface BufferAccount {
  readonly entry: string;
  /** Unacknowledged bytes in the buffer, including frame headers. */
  readonly held: number;
}

/** The account of a syslog port that has a buffer or losses. */
export interface PortAccount extends BufferAccount {
  /** Sums of `losses`. */
  readonly lost: number;
  readonly lossesUnknown: number;
  /** Newest first. The oldest may have been rotated out. */
  readonly losses: readonly JournaledLoss[];
}

/** Reports corrupt state files in `damaged`. Throws CodedError "EUNREADABLE", or "EVERSION" for a newer format. */
export async function readBuffers(dataDir: string, damaged: string[]): Promise<readonly BufferAccount[]> {
  const buffers = dataPath(dataDir, "syslogBuffers");
  const accounts: BufferAccount[] = [];
  try {
    for (const name of await namesIn(buffers)) {
      const [, protocol, host, port] = FOLDER_NAME.exec(name) ?? [];
      if (host === undefined) continue;
      const held = await heldIn(join(buffers, name), damaged);
      const entry = `syslog:${protocol}://${host.includes(":") ? `[${host}]` : host}:${port}`;
      if (held !== undefined) accounts.push({ entry, held });
    }
  } catch (error) {
    if (error instanceof CodedError) throw error;
    throw new CodedError("EUNREADABLE", `Cannot read syslog buffers ${buffers}: ${fileProblem(error)}`, {
      cause: error,
    });
  }
  return accounts;
}

/** Returns undefined for an empty folder, which is what a removed entry leaves. */
async function heldIn(folder: string, damaged: string[]): Promise<number | undefined> {
  const names = await namesIn(folder);
  if (names.length === 0) return undefined;
  const acked = await ackedIn(folder, damaged);
  let held = 0;
  for (const name of names) {
    const base = SEGMENT_NAME.exec(name)?.[1];
    if (base === undefined) continue;
    const size = (await stat(join(folder, name)).catch(ifAbsent))?.size ?? 0;
    held += Math.max(0, size - Math.max(0, acked - Number(base)));
  }
  return held;
}

/** Without a state file, the agent resends the whole buffer. */
async function ackedIn(folder: string, damaged: string[]): Promise<number> {
  const path = join(folder, "state.json");
  const parse = (value: unknown) => stateSchema.parse(value);
  try {
    return (await versionedFile({ disk: nodeDisk, path, version: STATE_VERSION, parse }).read())?.acked ?? 0;
  } catch (error) {
    if (errorCode(error) !== "EDAMAGED") throw error;
    damaged.push(errorMessage(error));
    return 0;
  }
}

async function namesIn(folder: string): Promise<readonly string[]> {
  return (await readdir(folder).catch(ifAbsent)) ?? [];
}

/** A running agent may delete acknowledged segments at any time. */
function ifAbsent(error: unknown): undefined {
  if (errorCode(error) !== "ENOENT" && errorCode(error) !== "ENOTDIR") throw error;
}

export function portAccounts(
  buffers: readonly BufferAccount[],
  losses: ReadonlyMap<number, JournaledLoss>,
): readonly PortAccount[] {
  const held = new Map(buffers.map((buffer) => [buffer.entry, buffer.held]));
  const ofPorts = [...losses.values()].filter(({ reason }) => String(reason).startsWith("syslog:"));
  const byEntry = Map.groupBy(ofPorts.reverse(), ({ entry }) => entry);
  return [...new Set([...held.keys(), ...byEntry.keys()])].sort().map((entry) => {
    const own = byEntry.get(entry) ?? [];
    const weights = own.map(weightOf);
    return {
      entry,
      held: held.get(entry) ?? 0,
      lost: weights.reduce((sum, { bytes }) => sum + bytes, 0),
      lossesUnknown: weights.reduce((sum, { unknown }) => sum + unknown, 0),
      losses: own,
    };
  });
}
