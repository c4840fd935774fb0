// Each shipper sends a JSON record with the line or its fields, the time and the path, with zstd at level 1 and acks=all,
// and saves its offsets. For a load with the agent's defaults, it sends raw lines with gzip.
// Its client ID is its topic, by which the broker's request log tells the shippers apart.
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Entry } from "../../conf/collect/entry.ts";
import { startProcess } from "../../test/support/process.ts";
import { section } from "../shipping/fluent-bit.ts";
import type { Shipper } from "../shipping/measure.ts";
import { ourAgent } from "../shipping/our-agent.ts";
import { compressionOf, type Load } from "./loads.ts";

/** How often the peers search for new files under churn, which is the agent's interval. Their defaults outlast a file. */
const CHURN_SCAN_SECONDS = 1;

export function entryFields({ format, isParsed, hasDefaults }: Load): Partial<Entry> {
  if (hasDefaults) return {};
  return {
    compression: "zstd",
    format: "json",
    ...(format === "cri" && { container: "cri" }),
    ...(isParsed && { parse: { preset: "json" } }),
  };
}

export function logagent(agent: Parameters<typeof ourAgent>[0], load: Load): Shipper {
  return (job) => ourAgent(agent, entryFields(load), { sink: { clientId: job.topic } })(job);
}

/** Fluent Bit with its defaults, which include a flush every second. */
export function fluentBit(program: string, load: Load): Shipper {
  const { format, isParsed, churnSeconds, hasDefaults } = load;
  return ({ log, broker, topic, folder }) => {
    const [config, parsers] = [join(folder, "fluent-bit.conf"), join(folder, "parsers.conf")];
    writeFileSync(parsers, section("PARSER", { name: "line", format: "json" }));
    const sections = [
      section("SERVICE", { parsers_file: parsers }),
      section("INPUT", {
        name: "tail",
        path: log.path,
        ...(!hasDefaults && { path_key: "path" }),
        read_from_head: "on",
        db: join(folder, "tail.db"),
        ...(format === "cri" && { "multiline.parser": "cri" }),
        ...(churnSeconds !== undefined && { refresh_interval: `${CHURN_SCAN_SECONDS}` }),
      }),
      isParsed
        ? section("FILTER", {
            name: "parser",
            match: "*",
            key_name: "log",
            parser: "line",
            reserve_data: "on",
          })
        : "",
      section("OUTPUT", {
        name: "kafka",
        match: "*",
        brokers: broker,
        topics: topic,
        ...(hasDefaults ? { format: "raw", raw_log_key: "log" } : { format: "json" }),
        "rdkafka.client.id": topic,
        "rdkafka.acks": "all",
        "rdkafka.compression.codec": compressionOf(load),
        "rdkafka.compression.level": "1",
      }),
    ];
    writeFileSync(config, sections.join(""));
    return startProcess(program, ["--config", config]);
  };
}

/** Filebeat with its defaults, which include a wait of up to 10 s for a full batch. */
export function filebeat(program: string, load: Load): Shipper {
  const { format, isParsed, churnSeconds, hasDefaults } = load;
  return ({ log, broker, topic, folder }) => {
    const input = {
      type: "filestream",
      id: "logs",
      paths: [log.path],
      // By default, a file is not read until it has 1,024 bytes.
      "prospector.scanner.fingerprint.length": 64,
      parsers: [
        ...(format === "cri" ? [{ container: { format: "cri" } }] : []),
        ...(isParsed ? [{ ndjson: { target: "" } }] : []),
      ],
      ...(churnSeconds !== undefined && {
        "prospector.scanner.check_interval": `${CHURN_SCAN_SECONDS}s`,
        // By default, a deleted file is closed with its last lines unread.
        "close.on_state_change": { removed: false, inactive: "15s" },
        clean_removed: false,
        // After the default of 10 s, the first file can be closed as inactive and deleted before it is polled again.
        "backoff.max": "4s",
      }),
    };
    const config = {
      "filebeat.inputs": [input],
      // Kafka 4 needs a newer protocol version than the default.
      "output.kafka": {
        hosts: [broker],
        topic,
        client_id: topic,
        version: "4.1.0",
        required_acks: -1,
        ...(hasDefaults && { "codec.format.string": "%{[message]}" }),
        compression: compressionOf(load),
        compression_level: 1,
      },
    };
    writeFileSync(join(folder, "filebeat.yml"), JSON.stringify(config), { mode: 0o600 });
    return startProcess(program, ["-e", "--path.home", folder]);
  };
}
