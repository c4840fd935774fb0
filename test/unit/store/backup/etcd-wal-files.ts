import { crc32c } from "@node-rs/crc32";
import { EtcdWalReader, RECORD_KIND, type WalRecord } from "../../../../store/backup/etcd-wal.ts";
import { BinaryWriter } from "../../../../store/proto/binary-writer.ts";
import { fileOf } from "./files-in-memory.ts";

function message(fields: Readonly<Record<number, number | Buffer>>): Buffer {
  const writer = new BinaryWriter();
  for (const [field, value] of Object.entries(fields)) {
    if (typeof value === "number") writer.uint32(Number(field) << 3).int64(BigInt(value));
    else writer.uint32((Number(field) << 3) | 2).bytes(value);
  }
  return Buffer.from(writer.finish());
}

/** An InternalRaftRequest with the given field number set. Field 4 is a put. */
export const request = (field: number, bytes = 10) =>
  message({ [field]: Buffer.alloc(bytes, "x"), 100: message({ 1: 7 }) });
export const entry = (index: number, term: number, data = request(4), type = 0): WalRecord => ({
  kind: RECORD_KIND.entry,
  data: message({ 1: type, 2: term, 3: index, 4: data }),
});
export const state = (term: number, commit: number): WalRecord => ({
  kind: RECORD_KIND.state,
  data: message({ 1: term, 2: 9, 3: commit }),
});
export const snapshot = (index: number, term: number): WalRecord => ({
  kind: RECORD_KIND.snapshot,
  data: message({ 1: index, 2: term }),
});

/** Encodes the files of one WAL. `starts` holds each record's offset in its file. */
export function walFiles(...files: readonly (readonly WalRecord[])[]): { bytes: Buffer; starts: number[] }[] {
  let crc = 0;
  return files.map((records) => {
    const bytes = Buffer.alloc(32 * 1024);
    const starts: number[] = [];
    let at = 0;
    for (const { kind, data } of [{ kind: RECORD_KIND.crc, data: Buffer.alloc(0) }, ...records]) {
      crc = crc32c(data, crc);
      const record = message({ 1: kind, 2: crc, 3: data });
      const padding = -record.length & 7;
      starts.push(at);
      bytes.writeUInt32LE(record.length, at);
      if (padding > 0) bytes.writeUInt8(0x80 | padding, at + 7);
      at += 8 + record.copy(bytes, at + 8) + padding;
    }
    return { bytes, starts };
  });
}

export async function read(
  ...files: readonly Buffer[]
): Promise<{ records: WalRecord[]; tornAt: number | undefined }> {
  const reader = new EtcdWalReader();
  const records: WalRecord[] = [];
  for (const bytes of files) {
    for await (const record of reader.records(fileOf(bytes), { isLast: bytes === files.at(-1) })) {
      if (record.kind !== RECORD_KIND.crc) records.push(record);
    }
  }
  return { records, tornAt: reader.tornAt };
}
