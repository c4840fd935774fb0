import { isIP } from "node:net";
import { redactName, redactValue } from "../../base/text/redact.ts";
import { type FieldIssue, fieldName, isSecretField, shownValue } from "../schema/field-issues.ts";
import type { AgentConfig } from "./config.ts";

/** YAML joins an over-indented line, or a flow entry after a missing comma, to the value before it. */
const SWALLOWED_PASSWORD = /\spassword\s*[:=]/i;
/** The options that take a login in place of `user:password@`, by the list of addresses. */
const LOGIN_SECTIONS: ReadonlyMap<string, string> = new Map([
  ["store.endpoints", "store"],
  ["sink.brokers", "sink.sasl"],
]);

/**
 * Finds credentials in options of the agent that are not secret. The schema accepts some of these values, and logs, statuses and the
 * doctor would then print them.
 */
export function misplacedCredentials(
  value: unknown,
  path: readonly PropertyKey[] = [],
): readonly FieldIssue[] {
  if (path[0] === "variables" || isSecretField(path)) return [];
  if (typeof value === "object" && value !== null) {
    return Object.entries(value).flatMap(([name, part]) =>
      misplacedCredentials(part, [...path, Array.isArray(value) ? Number(name) : redactName(name)]),
    );
  }
  if (typeof value !== "string") return [];
  const issue = (problem: string) => [{ path, sentence: `field "${fieldName(path)}" ${problem}` }];
  if (SWALLOWED_PASSWORD.test(value))
    return issue(
      'runs on into the field "password": check the indentation, the commas and the space after the colon',
    );
  const section = LOGIN_SECTIONS.get(path.slice(0, 2).join("."));
  if (section === undefined || !value.includes("@") || /^unixs?:/.test(value)) return [];
  return issue(`has credentials in an address: set ${section}.username and ${section}.password instead`);
}

/**
 * The texts of a config that have a control character in them. No option means one, but YAML makes them of `"/data\new"`, and a
 * folder with a line end in its name would be made. A password may have what it wants.
 */
export function controlCharacters(value: unknown, path: readonly PropertyKey[] = []): readonly FieldIssue[] {
  if (typeof value === "string") {
    if (!/\p{Cc}/u.test(value) || isSecretField(path)) return [];
    const expected =
      "text without control characters: in double quotes a backslash is written twice, in single quotes once";
    const shown = shownValue(redactValue(value));
    return [{ path, sentence: `field "${fieldName(path)}" is ${shown}, expected ${expected}` }];
  }
  if (Array.isArray(value)) return value.flatMap((item, index) => controlCharacters(item, [...path, index]));
  if (typeof value !== "object" || value === null) return [];
  return Object.entries(value).flatMap(([name, part]) => controlCharacters(part, [...path, name]));
}

/** Names and addresses that mean "this server" on every server. */
const LOCAL = /^(?:localhost(?:\..*)?|127\..*|0\.0\.0\.0|::1?|hostname)$/i;
/** What people write where they mean `auto`, and what is left of a template that nobody filled in. */
const NO_NAME =
  /^(?:automatic|detect(?:ed)?|default|dynamic|any|all|true|yes|on|none|null|nil|undefined|unknown|change-?me|host|ip|(?:eth|ens?|enp|eno|wlan|lo)\d[a-z\d]*)$/i;

/** A warning for an identity that other servers have too, when the store is not a trial on this one. */
export function sharedIdentity({ ip, store }: Pick<AgentConfig, "ip" | "store">): readonly string[] {
  if (!(LOCAL.test(ip) || NO_NAME.test(ip)) || store.endpoints.every(isLocal)) return [];
  const what = isIP(ip) === 0 ? "name" : "address";
  return [
    `Option ip is ${ip}, a ${what} that every server has: agents with one identity get one config, expected auto`,
  ];
}

function isLocal(endpoint: string): boolean {
  if (/^unixs?:\/\//.test(endpoint)) return true;
  const host = endpoint
    .replace(/^https?:\/\//, "")
    .replace(/:\d+\/?$/, "")
    .replace(/^\[|\]$/g, "");
  return LOCAL.test(host);
}
