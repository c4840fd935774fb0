import { overlaps } from "../../../../conf/collect/common-fields.ts";
import { PRIORITIES } from "../../../../conf/collect/inputs/journal.ts";
import { integerOf, senderOf } from "./attributes.ts";
import { type Member, member } from "./layout.ts";
import { type Contents, objectMember, type Schema, staticMembers } from "./schema.ts";
import { computed, constant, HOST, IP, LINE, OFFSET, PATH, POS, READ_AT, STREAM, TIME } from "./values.ts";

const ECS_VERSION = "8.11.0";
const HOST_NAME = "host.name";

/** `log.source.address`, `systemd.unit` and `journald.custom` are not in ECS; they follow Filebeat. */
export const ECS_ATTRIBUTES: Schema["attributes"] = {
  [HOST_NAME]: senderOf,
  "host.boot.id": ({ bootId }) => bootId,
  "log.level": ({ priority }) => PRIORITIES[priority ?? -1],
  "log.source.address": ({ peer }) => peer,
  "log.syslog.hostname": ({ host }) => host,
  "log.syslog.appname": ({ app }) => app,
  "log.syslog.procid": ({ pid }) => pid,
  "log.syslog.msgid": ({ messageId }) => messageId,
  "log.syslog.priority": ({ priority, facility }) =>
    priority === undefined || facility === undefined ? undefined : facility * 8 + priority,
  "log.syslog.severity.code": ({ priority }) => priority,
  "log.syslog.facility.code": ({ facility }) => facility,
  "log.syslog.structured_data": ({ structuredData }) => structuredData,
  "process.name": ({ app }) => app,
  "process.pid": ({ pid }) => integerOf(pid),
  "process.executable": ({ executable }) => executable,
  "user.id": ({ uid }) => uid,
  "systemd.unit": ({ unit }) => unit,
  "journald.custom": ({ journal }) => journal,
};

const OBJECT_MESSAGE = computed(
  (_, { object }) => object?.textAt("message") ?? object?.textAt("msg") ?? object?.text,
);

/** Elastic Common Schema. `log.offset` and `stream` are not in ECS; they follow Filebeat. */
export const ecsSchema: Schema = {
  time: "event",
  attributes: ECS_ATTRIBUTES,
  members(contents) {
    const { input, staticFields, jsonField, hasStamp, hasTime, object, part, parseError, attributes } =
      contents;
    const {
      labels = [],
      hostName = [],
      others = [],
    } = Object.groupBy(staticMembers(staticFields), ({ path }) => {
      const name = path.join(".");
      if (name === HOST_NAME) return "hostName";
      return name.includes(".") || typeof staticFields[name] !== "string" ? "others" : "labels";
    });
    const host = member(HOST_NAME, hostName[0]?.value ?? attributes.get(HOST_NAME) ?? HOST);
    const event = [
      member("event.id", POS),
      member("event.created", READ_AT),
      member("ecs.version", constant(ECS_VERSION)),
    ];
    const taken = [
      ...others.map(({ path }) => path.join(".")),
      ...(jsonField === undefined ? [] : [jsonField]),
    ];
    return [
      member("@timestamp", hasTime ? TIME : READ_AT),
      member("message", object === undefined ? LINE : OBJECT_MESSAGE),
      ...objectMember(contents),
      ...(input === "file"
        ? [member("log.file.path", PATH), member("log.offset", OFFSET), ...event, host]
        : [member("log.offset", OFFSET), host, ...attributeMembers(contents, taken), ...event]),
      member("agent.type", constant("logagent")),
      member("agent.name", IP),
      ...labels.map((label) => ({ ...label, path: ["labels", ...label.path] })),
      ...others,
      ...(hasStamp ? [member("stream", STREAM)] : []),
      member("logagent.part", part),
      member("logagent.parse_error", parseError),
    ];
  },
};

/** A message's attributes, except its host name. One that overlaps a name in `taken` is omitted, so the entry's field wins. */
export function attributeMembers({ attributes }: Contents, taken: readonly string[] = []): readonly Member[] {
  return [...attributes]
    .filter(([name]) => name !== HOST_NAME && !taken.some((other) => overlaps(name, other)))
    .map(([name, value]) => member(name, value));
}
