import { PRIORITIES } from "../../../../conf/collect/inputs/journal.ts";
import { type Attributes, integerOf, senderOf } from "./attributes.ts";

/** Indexed by syslog severity (OpenTelemetry Logs Data Model, Appendix B). */
const SEVERITY_NUMBERS = [21, 19, 18, 17, 13, 10, 9, 5];

export type Values = Readonly<Record<string, unknown>>;

/** A message's resource attributes, named by the semantic conventions. */
export function resourceOf(attributes: Attributes): Values {
  const { app, pid, executable, uid, unit } = attributes;
  return defined({
    "host.name": senderOf(attributes),
    "service.name": app,
    "process.pid": integerOf(pid),
    "process.executable.path": executable,
    "process.user.id": integerOf(uid),
    "systemd.unit.name": unit,
  });
}

/** The `syslog` names are from the Logs Data Model, Appendix A. The `journald` names have no convention. */
export function recordAttributesOf(attributes: Attributes): Values {
  return defined({
    "syslog.facility": attributes.facility,
    "syslog.procid": attributes.pid,
    "syslog.msgid": attributes.messageId,
    "syslog.structured_data": attributes.structuredData,
    "network.peer.address": attributes.peer,
    "journald.boot_id": attributes.bootId,
    "journald.fields": attributes.journal,
  });
}

/** JSON members with a leading comma. */
export function severityMembers({ priority }: Attributes): string {
  if (priority === undefined) return "";
  return `,"severityNumber":${SEVERITY_NUMBERS[priority]},"severityText":"${PRIORITIES[priority]}"`;
}

function defined(values: Values): Values {
  return Object.fromEntries(Object.entries(values).filter(([, value]) => value !== undefined));
}
