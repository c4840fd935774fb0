/** A name that a message has several times has a list. */
export type AttributeValue = string | readonly string[];
export type NamedValues = Readonly<Record<string, AttributeValue>>;

/** What a message says of itself beside its text. The schema `logagent` writes these names; `ecs` and `otel` have their own. */
export interface Attributes {
  /** The machine that wrote it. */
  readonly host?: string | undefined;
  /** Syslog's APP-NAME or tag, the journal's identifier. */
  readonly app?: string | undefined;
  /** Mostly a number; syslog allows any text. */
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
  /** Of systemd. */
  readonly unit?: string | undefined;
  readonly uid?: string | undefined;
  readonly executable?: string | undefined;
  readonly bootId?: string | undefined;
  /** The other fields of an entry of the journal, under the names that they have there. */
  readonly journal?: NamedValues | undefined;
}

/** The same attributes with each text changed, at any depth. Names and numbers stay. */
export function withTexts<Value>(value: Value, change: (text: string) => string): Value {
  if (typeof value === "string") return change(value) as Value;
  if (typeof value !== "object" || value === null) return value;
  if (Array.isArray(value)) return value.map((inner) => withTexts(inner, change)) as Value;
  return Object.fromEntries(
    Object.entries(value).map(([name, inner]) => [name, withTexts(inner, change)]),
  ) as Value;
}

/** Undefined: the text is no number that readers can hold. */
export function integerOf(text: string | undefined): number | undefined {
  return text !== undefined && /^\d{1,15}$/.test(text) ? Number(text) : undefined;
}

/** The host that wrote a message: the one it names, or else its sender's address (RFC 3164 §4.3.2). Undefined: it is this machine. */
export function senderOf({ host, peer }: Attributes): string | undefined {
  return host ?? (peer === undefined || peer.startsWith("127.") || peer === "::1" ? undefined : peer);
}
