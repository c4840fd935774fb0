import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { startProcess } from "../../test/support/process.ts";
import type { Shipper } from "./measure.ts";

/** Properties of Fluent Bit's classic config format, by section. */
export interface FluentBitWork {
  readonly format: "raw" | "json";
  readonly input?: Readonly<Record<string, string>>;
  readonly filter?: Readonly<Record<string, string>>;
  /** The parser that the input applies to each line. */
  readonly parser?: Readonly<Record<string, string>>;
}

/** Fluent Bit with zstd at level 1, as the agent compresses. It keeps no offset database, which saves it some work. */
export function fluentBit(program: string, { format, input, filter, parser }: FluentBitWork): Shipper {
  return ({ log, broker, topic, folder }) => {
    const [config, parsers] = [join(folder, "fluent-bit.conf"), join(folder, "parsers.conf")];
    writeFileSync(parsers, section("PARSER", { name: "line", format: "json", ...parser }));
    const tail = { path: log.path, read_from_head: "on", buffer_chunk_size: "1M", buffer_max_size: "1M" };
    const kafka = {
      brokers: broker,
      topics: topic,
      format,
      ...(format === "raw" && { raw_log_key: "log" }),
      queue_full_retries: "0",
      "rdkafka.acks": "all",
      "rdkafka.compression.codec": "zstd",
      "rdkafka.compression.level": "1",
      // The producer queue must fit a whole flush.
      "rdkafka.queue.buffering.max.messages": "1000000",
    };
    const sections = [
      section("SERVICE", { flush: "0.2", parsers_file: parsers }),
      // Without a limit it reads the whole file into memory.
      section("INPUT", {
        name: "tail",
        ...tail,
        mem_buf_limit: "32M",
        ...(parser && { parser: "line" }),
        ...input,
      }),
      filter === undefined ? "" : section("FILTER", { ...filter, match: "*" }),
      section("OUTPUT", { name: "kafka", match: "*", ...kafka }),
    ];
    writeFileSync(config, sections.join(""));
    return startProcess(program, ["--config", config]);
  };
}

/** Formats one section of the classic config format. */
export function section(name: string, properties: Readonly<Record<string, string>>): string {
  return `[${name}]\n${Object.entries(properties)
    .map(([key, value]) => `    ${key} ${value}\n`)
    .join("")}`;
}
