import { toRfc3339 } from "../time/instant.ts";
import { senderOf } from "./attributes.ts";
import { ecsAttributes } from "./ecs-attributes.ts";
import type { Schema } from "./schema.ts";
import { eventTime, members, objectBesideText, objectMember } from "./schema.ts";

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
