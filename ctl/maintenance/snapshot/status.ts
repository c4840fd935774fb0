import { tmpdir } from "node:os";
import { type SnapshotStatus, snapshotStatus } from "../../../store/backup/snapshot-status.ts";
import type { Session } from "../../cli/session.ts";
import { UsageError } from "../../errors.ts";
import { formatBytes } from "../../format/go-text.ts";
import { drawTable } from "../../format/table.ts";

/** The output formats, matching etcdutl's. */
const TEXTS: Readonly<Record<string, (status: SnapshotStatus) => string>> = {
  simple: (status) => `${rowOf(status).join(", ")}\n`,
  table: (status) =>
    drawTable({ header: ["hash", "revision", "total keys", "total size", "version"], rows: [rowOf(status)] }),
  json: (status) => `${JSON.stringify(status)}\n`,
  fields: ({ hash, revision, totalKey, totalSize, version }) =>
    `"Hash" : ${hash}\n"Revision" : ${revision}\n"Keys" : ${totalKey}\n"Size" : ${totalSize}\n"Version" : ${version}\n`,
};

/** `snapshot status` */
export async function status({ io, signal, formatName }: Session, path: string): Promise<void> {
  const textOf = TEXTS[formatName];
  if (textOf === undefined) throw new UsageError(`${formatName} not supported as output format`);
  io.out(textOf(await snapshotStatus(path, { scratchFolder: tmpdir(), signal })));
}

function rowOf({ hash, revision, totalKey, totalSize, version }: SnapshotStatus): string[] {
  return [hash.toString(16), String(revision), String(totalKey), formatBytes(totalSize), version];
}
