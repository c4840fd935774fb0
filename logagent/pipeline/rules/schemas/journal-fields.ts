import type { Attributes, AttributeValue } from "./attributes.ts";

/** The attributes of a journal entry under journald's own names. */
export function journalFields(attributes: Attributes): Readonly<Record<string, AttributeValue | undefined>> {
  const { priority, facility, app, messageId, host, pid, uid, executable, unit, bootId, journal } =
    attributes;
  return {
    PRIORITY: priority?.toString(),
    SYSLOG_FACILITY: facility?.toString(),
    SYSLOG_IDENTIFIER: app,
    MESSAGE_ID: messageId,
    _HOSTNAME: host,
    _PID: pid,
    _UID: uid,
    _EXE: executable,
    _SYSTEMD_UNIT: unit,
    _BOOT_ID: bootId,
    ...journal,
  };
}
