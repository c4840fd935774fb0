/** A name that occurs several times in a message has a list of values. */
export type AttributeValue = string | readonly string[];
type NamedValues = Readonly<Record<string, AttributeValue>>;

/** Metadata of a syslog or journal message. The `logagent` schema writes these names; `ecs` and `otel` map them. */
export interface Attributes {
  /** The machine that wrote it. */
  readonly host?: string | undefined;
  /** Syslog's APP-NAME or tag, the journal's identifier. */
  readonly app?: string | undefined;
  /** Usually a number, but syslog allows any text. */
  readonly pid?: string | undefined;
  /** Syslog's severity: 0 (emerg) to 7 (debug). */
  readonly priority?: number | undefined;
  /** 0 to 23. */
  readonly facility?: number | undefined;
  readonly messageId?: string | undefined;
  /** The address of the sender, without its port. */
  readonly peer?: string | undefined;
  /** RFC 5424 §6.3: the parameters of each SD-ID. */
  readonly structuredData?: Readonly<Record<string, NamedValues>> | undefined;
  /** The systemd unit. */
  readonly unit?: string | undefined;
  readonly uid?: string | undefined;
  readonly executable?: string | undefined;
  readonly bootId?: string | undefined;
  /** The remaining fields of a journal entry, under their original names. */
  readonly journal?: NamedValues | undefined;
}

/** Indexed by syslog severity (OpenTelemetry Logs Data Model, Appendix B). */
export const SEVERITY_NUMBERS = [21, 19, 18, 17, 13, 10, 9, 5];

/** Returns undefined unless the text is an integer that a double holds exactly. */
export function integerOf(text: string | undefined): number | undefined {
  return text !== undefined && /^\d{1,15}$/.test(text) ? Number(text) : undefined;
}

/** The message's host name, or else the sender's address (RFC 3164 §4.3.2). Undefined means this machine. */
export function senderOf({ host, peer }: Attributes): string | undefined {
  return host ?? (peer === undefined || peer.startsWith("127.") || peer === "::1" ? undefined : peer);
}

/** The PRI value of RFC 5424 §6.2.1. */
export function syslogPri({ facility, priority }: Attributes): number | undefined {
  return priority === undefined || facility === undefined ? undefined : facility * 8 + priority;
}
