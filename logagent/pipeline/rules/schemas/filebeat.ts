import { attributeMembers, ECS_ATTRIBUTES } from "./ecs.ts";
import { member } from "./layout.ts";
import { objectMember, type Schema, staticMembers } from "./schema.ts";
import { constant, HOST, IP, LINE, OFFSET, PATH, STREAM, stringOf } from "./values.ts";

/** The release whose layout this is. Logstash configs build index names from it. */
const VERSION = constant("8.19.0");
const BEAT = constant("filebeat");
const INPUT_TYPES = { file: "filestream", journal: "journald", syslog: "syslog" };
const MILLISECONDS = stringOf((out, { time }) => time.writeRfc3339(out, 3));

/** What Filebeat's Kafka output writes with its default JSON codec. */
export const filebeatSchema: Schema = {
  time: "always",
  attributes: ECS_ATTRIBUTES,
  members(contents) {
    const { input, staticFields, hasStamp, part, parseError, attributes } = contents;
    return [
      member("@timestamp", MILLISECONDS),
      member("@metadata.beat", BEAT),
      member("@metadata.type", constant("_doc")),
      member("@metadata.version", VERSION),
      member("message", LINE),
      ...(input === "file"
        ? [member("log.offset", OFFSET), member("log.file.path", PATH)]
        : attributeMembers(contents)),
      ...(hasStamp ? [member("stream", STREAM)] : []),
      member("input.type", constant(INPUT_TYPES[input])),
      member("ecs.version", constant("8.0.0")),
      member("host.name", attributes.get("host.name") ?? HOST),
      member("agent.id", IP),
      member("agent.name", HOST),
      member("agent.type", BEAT),
      member("agent.version", VERSION),
      ...staticMembers(staticFields).map((one) => ({ ...one, path: ["fields", ...one.path] })),
      member("logagent.part", part),
      member("logagent.parse_error", parseError),
      ...objectMember(contents),
    ];
  },
};
