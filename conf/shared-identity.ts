import { isIP } from "node:net";
import type { AgentConfig } from "./agent/config.ts";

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
