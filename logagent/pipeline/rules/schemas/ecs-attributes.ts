import { overlaps } from "../../../../conf/collect/common-fields.ts";
import { PRIORITIES } from "../../../../conf/collect/inputs/journal.ts";
import { type Attributes, integerOf } from "./attributes.ts";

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
export function ecsAttributes(taken: readonly string[]): (record: Tree, attributes: Attributes) => Tree {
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
