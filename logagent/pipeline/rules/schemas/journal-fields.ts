import { type Member, member } from "./layout.ts";
import type { Contents, Schema } from "./schema.ts";

/** The attributes of a journal entry under journald's own names, as Fluent Bit and Vector write them. */
export const JOURNAL_FIELDS: Schema["attributes"] = {
  PRIORITY: ({ priority }) => priority?.toString(),
  SYSLOG_FACILITY: ({ facility }) => facility?.toString(),
  SYSLOG_IDENTIFIER: ({ app }) => app,
  MESSAGE_ID: ({ messageId }) => messageId,
  _HOSTNAME: ({ host }) => host,
  _PID: ({ pid }) => pid,
  _UID: ({ uid }) => uid,
  _EXE: ({ executable }) => executable,
  _SYSTEMD_UNIT: ({ unit }) => unit,
  _BOOT_ID: ({ bootId }) => bootId,
  journal: ({ journal }) => journal,
};

export function journalMembers({ attributes }: Contents): readonly Member[] {
  return Object.keys(JOURNAL_FIELDS).map((name) => member(name, attributes.get(name)));
}
