import { toRfc3339 } from "../time/instant.ts";
import type { Schema } from "./schema.ts";
import { eventTime, members, objectBesideText, objectMember } from "./schema.ts";

const ECS_VERSION = "8.11.0";

/** Elastic Common Schema. `log.offset` and `stream` are not in it: they have the names that Filebeat gives them. */
export const ecsSchema: Schema = ({ ip, host, path, readAt, fields }) => {
  const { "host.name": name = host, ...statics } = fields;
  const { dotted = [], labels } = Object.groupBy(Object.entries(statics), ([key]) =>
    key.includes(".") ? "dotted" : "labels",
  );
  const shared = members({
    ecs: { version: ECS_VERSION },
    host: { name },
    agent: { type: "logagent", name: ip },
    labels: labels && Object.fromEntries(labels),
    ...Object.fromEntries(dotted),
  });
  const file = JSON.stringify({ path });
  return (record) => {
    const { text, offset, pos, part, stamp } = record;
    const object = objectBesideText(record);
    const time = eventTime(record);
    const message = object?.line.textAt("message") ?? object?.line.textAt("msg") ?? text;
    let json = `{"@timestamp":"${time === undefined ? readAt : toRfc3339(time)}","message":${JSON.stringify(message)}`;
    if (object !== undefined) json += objectMember(object);
    json += `,"log":{"file":${file},"offset":${offset}},"event":{"id":"${pos}","created":"${readAt}"}${shared}`;
    if (stamp !== undefined) json += `,"stream":"${stamp.stream}"`;
    return part === undefined ? `${json}}` : `${json},"logagent":{"part":"${part}"}}`;
  };
};
