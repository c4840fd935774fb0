import assert from "node:assert/strict";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { crc64 } from "../../integration/logagent/take-over/states.ts";
import type { Format, LogFile, Shipper } from "./shipper.ts";

const OPTIONS: Partial<Record<Format, object>> = {
  multiline: {
    multiline: {
      mode: "continue_through",
      start_pattern: "^\\d",
      condition_pattern: "^ ",
      timeout_ms: 5_000,
    },
  },
  "Latin-1": { encoding: { charset: "latin1" } },
  "UTF-16 with a BOM": { encoding: { charset: "utf-16le" } },
};

export function vector(program: string): readonly Shipper[] {
  const withStrategy = (strategy: string, fingerprintOf: (file: LogFile) => string | undefined): Shipper => ({
    name: "vector",
    title: `Vector's ${strategy} strategy`,
    program,
    configName: "vector.json",
    formats: [],
    linesPerSecond: 1_000,
    dropped: /Failed to gracefully shut down/,
    config: ({ glob, state, brokers, topic, format, startsAtEnd }) =>
      JSON.stringify({
        data_dir: state,
        sources: {
          app: {
            type: "file",
            include: [glob],
            fingerprint: { strategy },
            read_from: startsAtEnd ? "end" : "beginning",
            ...OPTIONS[format],
          },
        },
        sinks: {
          kafka: {
            type: "kafka",
            inputs: ["app"],
            bootstrap_servers: brokers.join(),
            topic,
            encoding: { codec: "json" },
            acknowledgements: { enabled: true },
          },
        },
      }),
    args: (configFile) => ["--config", configFile],
    consume(value, logPath) {
      const { timestamp, host, message, ...rest } = JSON.parse(value);
      assert.ok(Math.abs(Date.parse(timestamp) - Date.now()) < 3_600_000 && typeof host === "string", value);
      assert.deepEqual(rest, { file: logPath, source_type: "file" });
      // Vector keeps the CR of a CRLF.
      return message.replace(/\r$/, "");
    },
    stateIn: (folder) => folder,
    offsetOf(state, file) {
      const fingerprint = fingerprintOf(file);
      if (fingerprint === undefined) return undefined;
      const path = join(state, "app/checkpoints.json");
      const text = existsSync(path) ? readFileSync(path, "utf8") : "";
      const [, position] = new RegExp(`${fingerprint}\\},"position":(\\d+)`).exec(text) ?? [];
      return position === undefined ? undefined : Number(position);
    },
  });
  return [
    {
      ...withStrategy(
        "checksum",
        ({ content }) => `:${crc64(content.subarray(0, content.indexOf("\n") + 1))}`,
      ),
      formats: ["multiline", "CRLF", "Latin-1", "UTF-16 with a BOM"],
    },
    {
      ...withStrategy("device_and_inode", ({ ino, isInodeReused }) =>
        isInodeReused ? undefined : `,${ino}\\]`,
      ),
      isAmbiguousInArchives: true,
      // vectordotdev/vector#25079
      needsUniqueInodes: true,
      // Vector keeps the checkpoint of a compressed file for a minute.
      warning: /with only an inode/,
    },
  ];
}
