import type { Api } from "./api.ts";
import type { WireReader } from "./wire.ts";

const RESOURCE_TOPIC = 2;
const CREATE_TIMEOUT_MS = 10_000;
/** Before Kafka 2.4 a request can't ask for the brokers' defaults (KIP-464). */
const WITHOUT_DEFAULTS = { partitions: 1, replicasMax: 3 };

/** Answers with the values by topic and key. A topic that may not be read has none. */
export const DESCRIBE_CONFIGS: Api<
  { readonly topics: readonly string[]; readonly keys: readonly string[] },
  ReadonlyMap<string, ReadonlyMap<string, string>>
> = {
  name: "DescribeConfigs",
  key: 32,
  versions: { min: 1, max: 3 },
  write(writer, { topics, keys }, version) {
    writer.structs(topics, (topic) =>
      writer
        .int8(RESOURCE_TOPIC)
        .string(topic)
        .array(keys, (key) => writer.string(key)),
    );
    writer.boolean(false); // synonyms
    if (version >= 3) writer.boolean(false); // documentation
  },
  read(reader, version) {
    reader.int32(); // throttle time
    return new Map(
      reader.structs(() => {
        reader.int16(); // error code
        reader.string(); // error message
        reader.skip(1); // kind of resource
        return [reader.string(), new Map(reader.structs(() => readSetting(reader, version)))] as const;
      }),
    );
  },
};

/** What a new topic has in the place of the brokers' defaults. */
export interface TopicShape {
  readonly partitions?: number;
  readonly configs?: Readonly<Record<string, string>>;
}

/** Creates one topic. `brokers` is their number. */
export const CREATE_TOPICS: Api<
  TopicShape & { readonly topic: string; readonly brokers: number },
  { readonly errorCode: number; readonly errorMessage: string }
> = {
  name: "CreateTopics",
  key: 19,
  versions: { min: 2, max: 4 },
  write(writer, { topic, brokers, partitions, configs = {} }, version) {
    writer.int32(1).string(topic);
    if (version >= 4) writer.int32(partitions ?? -1).int16(-1);
    else
      writer
        .int32(partitions ?? WITHOUT_DEFAULTS.partitions)
        .int16(Math.min(brokers, WITHOUT_DEFAULTS.replicasMax));
    writer.int32(0); // no assignments
    writer.structs(Object.entries(configs), ([key, value]) => writer.string(key).string(value));
    writer.int32(CREATE_TIMEOUT_MS).boolean(false); // not only a check
  },
  read(reader) {
    reader.skip(8); // throttle time, count of topics
    reader.string(); // name
    return { errorCode: reader.int16(), errorMessage: reader.string() };
  },
};

function readSetting(reader: WireReader, version: number): readonly [string, string] {
  const setting = [reader.string(), reader.string()] as const;
  reader.skip(3); // read-only, source, sensitive
  reader.structs(() => [reader.string(), reader.string(), reader.skip(1)]); // synonyms
  if (version >= 3) {
    reader.skip(1); // type
    reader.string(); // documentation
  }
  return setting;
}
