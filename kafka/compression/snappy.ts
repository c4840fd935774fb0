// Kafka's snappy is not the official framing format, but that of snappy-java ("xerial"): a header, and then blocks
// that each start with their length. librdkafka writes a single block without any framing.
import { compress, compressSync, uncompress } from "snappy";
import type { LibraryCodec } from "./codecs.ts";

const MAGIC = Buffer.from("\x82SNAPPY\0", "latin1");
/** The magic number, the format's version, and the oldest version that can read it. */
const HEADER = Buffer.concat([MAGIC, Buffer.of(0, 0, 0, 1, 0, 0, 0, 1)]);
const LENGTH_BYTES = 4;

export const snappy: LibraryCodec = {
  compress: async (bytes) => framed(await compress(bytes)),
  compressSync: (bytes) => framed(compressSync(bytes)),
  async decompress(bytes) {
    const blocks: Buffer[] = [];
    for (const block of blocksOf(bytes)) blocks.push((await uncompress(block, { asBuffer: true })) as Buffer);
    return Buffer.concat(blocks);
  },
};

function framed(block: Buffer): Buffer {
  const length = Buffer.alloc(LENGTH_BYTES);
  length.writeUInt32BE(block.length);
  return Buffer.concat([HEADER, length, block]);
}

function blocksOf(bytes: Buffer): readonly Buffer[] {
  if (!bytes.subarray(0, MAGIC.length).equals(MAGIC)) return [bytes];
  const blocks: Buffer[] = [];
  for (let at = HEADER.length; at < bytes.length;) {
    const start = at + LENGTH_BYTES;
    at = start + bytes.readUInt32BE(at);
    blocks.push(bytes.subarray(start, at));
  }
  return blocks;
}
