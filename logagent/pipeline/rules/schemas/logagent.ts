import { toRfc3339 } from "../time/instant.ts";
import { members, objectMember, type Schema } from "./schema.ts";

/** `{"time", "ip", "path", "offset", "stream", "line", <static fields>, "pos", "host", "lineTime", "attributes", "part"}` */
export const logagentSchema: Schema = ({ ip, host, path, readAt, fields }, jsonField) => {
  // If a static field has one of these names, it wins, and the built-in field gets a leading underscore.
  const free = (name: string): string => (Object.hasOwn(fields, name) ? free(`_${name}`) : name);
  const place = members({ ip, path });
  const beforePos = `${members(fields)},"${free("pos")}":"`;
  const afterPos = `"${members({ [free("host")]: host })}`;
  const [timeName, partName] = [free("lineTime"), free("part")];
  const attributesName = free(jsonField === "attributes" ? "_attributes" : "attributes");
  const hasStream = !Object.hasOwn(fields, "stream");
  return ({ text, object, offset, pos, part, lineTime, stamp, message }) => {
    const time = message?.time === undefined ? readAt : toRfc3339(message.time);
    let json = `{"time":${stamp === undefined ? `"${time}"` : JSON.stringify(stamp.time)}${place},"offset":${offset}`;
    if (stamp !== undefined && hasStream) json += `,"stream":"${stamp.stream}"`;
    json += object === undefined ? `,"line":${JSON.stringify(text)}` : objectMember(object);
    json += beforePos + pos + afterPos;
    if (lineTime !== undefined) json += `,"${timeName}":"${toRfc3339(lineTime)}"`;
    if (message !== undefined) json += `,"${attributesName}":${JSON.stringify(message.attributes)}`;
    return part === undefined ? `${json}}` : `${json},"${partName}":"${part}"}`;
  };
};
