// Masks the output that differs even between identical runs: IDs, times, addresses and file sizes.

import { BinaryReader, WireType } from "@bufbuild/protobuf/wire";

export interface SideValues {
  /** Values such as the endpoint, keyed by their placeholder. */
  readonly texts: Readonly<Record<string, string>>;
  /** IDs of leases and added members, in the order in which the store assigned them. */
  readonly ids: readonly bigint[];
}

const DURATION = String.raw`[\d.]+(?:ns|\xc2?\xb5s|ms|s)\b`;
const SIZE = String.raw`[\d.]+ [kMG]?B`;
/** The cell separator of the `simple` and `table` formats. */
const CELL = String.raw`(?:,| \xe2\x94\x82) +`;

const RULES: readonly (readonly [RegExp, string])[] = [
  [new RegExp(`(took |took = |"took":"|"Took" : |true${CELL})${DURATION}`, "g"), "$1<time>"],
  [/(remaining\(|"ttl":|"TTL" : (?=\d+\n"GrantedTTL"))\d+/g, "$1<time>"],
  // etcd starts in term 2, and its log starts with internal entries.
  [/("(?:raft_?term|raftIndex|raftAppliedIndex)" ?: ?)\d+/gi, "$1<raft>"],
  [/(1:\d{16,} 2:\d+(?: 3:\d+)? 4:)\d+/g, "$1<raft>"],
  [new RegExp(String.raw`(false${CELL})\d+${CELL}\d+${CELL}\d+`, "g"), "$1<raft>"],
  [/("dbSize(?:InUse)?" ?: ?)\d+/gi, "$1<size>"],
  [new RegExp(String.raw`${SIZE}${CELL}${SIZE}${CELL}-?\d+%`, "g"), "<size>"],
  [/(?<=ctl version: )\S+/g, "<version>"],
  [/\b(?:etcdctl|logctl)(?= version:| del )/g, "<tool>"],
];

export function normalize(text: string, { texts, ids }: SideValues): string {
  let same = text;
  for (const [word, own] of Object.entries(texts)) same = same.replaceAll(own, word);
  for (const [index, id] of ids.entries()) {
    // A shorter ID is padded with zeros or spaces.
    same = same
      .replaceAll(new RegExp(`0*${id.toString(16)}|${id}`, "g"), `<id ${index}>`)
      .replace(/ +<id/g, " <id");
  }
  for (const [pattern, replacement] of RULES) same = same.replaceAll(pattern, replacement);
  // Column widths depend on the masked values.
  const isWidthOwn = same.startsWith("\xe2\x94") && /<(?:id|time|size)/.test(same);
  return isWidthOwn ? same.replace(/(?:\xe2\x94\x80| )+/g, " ") : same;
}

/** Renders a protobuf message as numbered fields in wire order. Other input is returned unchanged. */
export function protobufText(bytes: string): string {
  if (/^[ -~]*$/.test(bytes) || /^[A-Za-z][ -~]{8}/.test(bytes)) return bytes;
  const reader = new BinaryReader(Buffer.from(bytes, "latin1"));
  const fields: string[] = [];
  try {
    while (reader.pos < reader.len) {
      const [number, type] = reader.tag();
      if (type === WireType.Varint) fields.push(`${number}:${reader.uint64()}`);
      else if (type !== WireType.LengthDelimited) return bytes;
      else fields.push(`${number}{${protobufText(Buffer.from(reader.bytes()).toString("latin1"))}}`);
    }
  } catch {
    return bytes;
  }
  return fields.join(" ");
}
