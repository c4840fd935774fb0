import { overlaps } from "../../../../conf/collect/common-fields.ts";
import { PRIORITIES } from "../../../../conf/collect/inputs/journal.ts";
import { toRfc3339 } from "../time/instant.ts";
import { type Attributes, integerOf, senderOf } from "./attributes.ts";
import { eventTime, members, objectBesideText, objectMember, type Schema } from "./schema.ts";

const ECS_VERSION = "8.11.0";

/** Elastic Common Schema. `log.offset` and `stream` are not in ECS; they follow Filebeat. */
export const ecsSchema: Schema = ({ ip, host, path, readAt, fields }, jsonField) => {
  const { "host.name": givenName, ...statics } = fields;
  const { dotted = [], labels } = Object.groupBy(Object.entries(statics), ([key]) =>
    key.includes(".") ? "dotted" : "labels",
  );
  const ecs = members({ ecs: { version: ECS_VERSION } });
  const rest = members({
    agent: { type: "logagent", name: ip },
    labels: labels && Object.fromEntries(labels),
    ...Object.fromEntries(dotted),
  });
  const shared = ecs + members({ host: { name: givenName ?? host } }) + rest;
  const file = JSON.stringify({ path });
  let withAttributes: ReturnType<typeof ecsAttributes> | undefined;
  return (record) => {
    const { text, offset, pos, part, stamp } = record;
    const object = objectBesideText(record);
    const time = eventTime(record);
    const message = object?.line.textAt("message") ?? object?.line.textAt("msg") ?? text;
    const event = `,"event":{"id":"${pos}","created":"${readAt}"}`;
    let json = `{"@timestamp":"${time === undefined ? readAt : toRfc3339(time)}","message":${JSON.stringify(message)}`;
    if (object !== undefined) json += objectMember(object);
    if (record.message === undefined) json += `,"log":{"file":${file},"offset":${offset}}${event}${shared}`;
    else {
      const { attributes } = record.message;
      withAttributes ??= ecsAttributes([...dotted.map(([key]) => key), ...(jsonField ? [jsonField] : [])]);
      const known = {
        log: { offset: Number(offset) },
        host: { name: givenName ?? senderOf(attributes) ?? host },
      };
      json += members(withAttributes(known, attributes)) + event + ecs + rest;
    }
    if (stamp !== undefined) json += `,"stream":"${stamp.stream}"`;
    return part === undefined ? `${json}}` : `${json},"logagent":{"part":"${part}"}}`;
  };
};

type Tree = { [name: string]: unknown };

/** `log.source.address`, `systemd.unit` and `journald.custom` are not in ECS; they follow Filebeat. */
const FIELDS: Readonly<Record<string, (attributes: Attributes) => unknown>> = {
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

/** Merges attributes into a record. One that collides with a name in `taken` is omitted, so the entry's field wins. */
function ecsAttributes(taken: readonly string[]): (record: Tree, attributes: Attributes) => Tree {
  const fields = Object.entries(FIELDS)
    .filter(([name]) => !taken.some((other) => overlaps(name, other)))
    .map(([name, pick]) => {
      const parents = name.split(".");
      return { leaf: parents.pop() ?? name, parents, pick };
    });
  return (record, attributes) => {
    for (const { parents, leaf, pick } of fields) {
      const value = pick(attributes);
      if (value !== undefined) parents.reduce(branch, record)[leaf] = value;
    }
    return record;
  };
}

function branch(tree: Tree, name: string): Tree {
  tree[name] ??= {};
  return tree[name] as Tree;
}
