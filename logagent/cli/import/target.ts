import type { Leaf, Options } from "./options.ts";

export type Settings = Record<string, unknown>;

/** An entry under construction, for one or more paths. */
export interface Draft {
  readonly paths: string[];
  readonly entry: Settings;
  readonly fields: Settings;
  readonly drop: string[];
  readonly rename: Record<string, string>;
}

export interface Conversion {
  readonly leaves: readonly Leaf[];
  readonly sink: Settings;
  readonly drafts: readonly Draft[];
  /** The old shipper's registry, database or data directory. */
  readonly state: string | undefined;
}

export const TUNING = "logagent manages its own buffers, polling, retries and open files";
export const PROCESS = "configures the old shipper's process, not its records";
export const ACKS = "logagent always waits for all in-sync replicas";

export function draft(paths: string[], entry: Settings): Draft {
  return { paths, entry: { headers: false, lineTime: false, ...entry }, fields: {}, drop: [], rename: {} };
}

export function entriesOf({ paths, entry, fields, drop, rename }: Draft): Settings[] {
  const shape =
    entry["schema"] === undefined
      ? { lineTime: undefined }
      : { fields, dropFields: drop, renameFields: rename };
  const isEmpty = (value: unknown) =>
    value === undefined || (typeof value === "object" && Object.keys(value ?? {}).length === 0);
  const members = Object.entries({ ...entry, ...shape });
  const rest = Object.fromEntries(
    members.filter(([name, value]) => ["journal", "kubernetes"].includes(name) || !isEmpty(value)),
  );
  return "journal" in rest ? [rest] : paths.map((path) => ({ path, ...rest }));
}

export function brokers(hosts: readonly string[]): string[] {
  return hosts.flatMap(commaList).map((host) => (/:\d+$|\$\{/.test(host) ? host : `${host}:9092`));
}

export function commaList(text: string): string[] {
  return text
    .split(",")
    .map((item) => item.trim())
    .filter(Boolean);
}

/** Converts a duration such as `1h30m`. Zero means no limit. */
export function seconds(text: string | undefined): number | undefined {
  const units: Record<string, number> = { ms: 0.001, m: 60, h: 3600, d: 86400 };
  const parts = [...(text ?? "").matchAll(/([\d.]+)(ms|[smhd])?/g)];
  return (
    parts.reduce((sum, [, count, unit]) => sum + Number(count) * (units[unit ?? ""] ?? 1), 0) || undefined
  );
}

/** Claims the password without using its value. */
export function login(options: Options, mechanism: string, username: string, password: string): Settings {
  options.at(password).mark("converted", "not copied: write it to the file sink.sasl.passwordFile");
  return {
    mechanism: mechanism.toLowerCase(),
    username: options.text(username),
    passwordFile: "/etc/logagent/kafka-password",
  };
}

/** Converts the librdkafka properties that Fluent Bit and Vector pass through. */
export function librdkafka(options: Options): Settings {
  const protocol = options.text("security.protocol")?.toLowerCase() ?? "";
  const name = options.at("sasl.mechanisms").exists ? "sasl.mechanisms" : "sasl.mechanism";
  const hasLogin = protocol.startsWith("sasl") && /^(plain|scram)/i.test(options.peek(name) ?? "");
  options.unnecessary(/^(request\.required\.)?acks$/, ACKS);
  options.unnecessary(
    /^(queue|batch|linger|socket|log|metadata|retry|retries|debug|api|enable\.idempotence|message\.(timeout|send|max)|request\.timeout)/,
    TUNING,
  );
  return {
    clientId: options.text("client.id"),
    compression: options.text("compression.codec") ?? options.text("compression.type") ?? "none",
    ...(protocol.endsWith("ssl") && {
      tls: {
        enabled: true,
        ca: options.text("ssl.ca.location"),
        cert: options.text("ssl.certificate.location"),
        key: options.text("ssl.key.location"),
      },
    }),
    ...(hasLogin && { sasl: login(options, options.text(name) ?? "", "sasl.username", "sasl.password") }),
  };
}
