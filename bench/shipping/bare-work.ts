import { once } from "node:events";
import { closeSync, openSync, readSync } from "node:fs";
import { connect } from "node:net";
import { crc32c } from "@node-rs/crc32";
import { CODECS, CodecContexts } from "../../kafka/compression/codecs.ts";
import { RecordBuffers } from "../../logagent/outputs/batching/record-buffers.ts";
import { HeaderTemplate } from "../../logagent/outputs/kafka/records/header-template.ts";
import { RecordBatchEncoder } from "../../logagent/outputs/kafka/records/record-batch.ts";
import { findLines } from "../../logagent/pipeline/framing/find-lines.ts";
import { startProcess } from "../../test/support/process.ts";
import type { LogFile } from "./log-text.ts";

const CHUNK_BYTES = 640 * 1024;
const CPU_SECONDS = 2;
const DISCARD =
  'const s = require("net").createServer((c) => c.resume()).listen(0, "127.0.0.1", () => console.log("port " + s.address().port))';

/**
 * Measures the floor in millions of lines per CPU second: read, compress, checksum and socket write. There is no
 * framing or encoding, because one batch is encoded in advance.
 */
export async function measureBareShipping(
  log: LogFile,
  { compression, headers }: { readonly compression: "none" | keyof typeof CODECS; readonly headers: boolean },
): Promise<number> {
  await using stack = new AsyncDisposableStack();
  const server = stack.use(await startProcess(process.execPath, ["-e", DISCARD]));
  const socket = stack.adopt(
    connect(Number((await server.waitForLine("port ")).slice(5)), "127.0.0.1"),
    (one) => void one.destroy(),
  );
  await once(socket, "connect");
  const fd = stack.adopt(openSync(log.path, "r"), closeSync);
  const chunk = Buffer.alloc(CHUNK_BYTES);
  readSync(fd, chunk);
  const { records, count } = batchOf(chunk, headers ? log.path : undefined);
  const contexts =
    compression === "none"
      ? undefined
      : new CodecContexts(CODECS[compression], { inputBytesMax: records.length });

  const before = process.cpuUsage();
  const cpuSeconds = () => Object.values(process.cpuUsage(before)).reduce((a, b) => a + b) / 1e6;
  let lines = 0;
  for (; cpuSeconds() < CPU_SECONDS && readSync(fd, chunk) === CHUNK_BYTES; lines += count) {
    const compressed = (await contexts?.compress(records, (bytes) => bytes)) ?? records;
    crc32c(compressed);
    await new Promise((resolve) => socket.write(compressed, resolve));
  }
  return lines / 1e6 / cpuSeconds();
}

function batchOf(bytes: Buffer, path: string | undefined): RecordBatchEncoder {
  const [starts, ends] = [new Uint32Array(bytes.length), new Uint32Array(bytes.length)];
  const { count, to } = findLines({
    bytes,
    from: 0,
    end: bytes.length,
    lineBytesMax: bytes.length,
    final: false,
    starts,
    ends,
  });
  const file = {
    id: "0123456789abcd",
    ip: "10.0.0.7",
    path: path ?? "",
    acked: () => undefined,
    rejected: () => undefined,
  };
  const spans = { bytes, base: 1e9, count, starts, ends, from: 1e9, to: 1e9 + to };
  const encoder = new RecordBatchEncoder({
    recordsBytesMax: 100 * CHUNK_BYTES,
    buffers: new RecordBuffers(),
  });
  encoder.append(
    { topic: "", file, spans, readAtMs: 0, headers: path !== undefined },
    path === undefined ? undefined : new HeaderTemplate(file),
    0,
  );
  return encoder;
}
