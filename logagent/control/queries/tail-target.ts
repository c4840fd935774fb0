import type { AgentConfig } from "../../../conf/agent/config.ts";
import { TAIL_DOOR, type TailRefusal, type TailRequest } from "../../../conf/fleet/tail-query.ts";

export interface TailRules {
  readonly liveTail: AgentConfig["liveTail"];
  readonly store: Pick<AgentConfig["store"], "endpoints" | "tls">;
}

/** The loopback addresses are normalized to this name. */
const LOCALHOST = "localhost";
const LOOPBACK_HOSTS = ["127.0.0.1", "[::1]"];

/** The URL to post the lines to, or the reason why the agent's config forbids it. */
export function tailTarget({ url, id }: TailRequest, { liveTail, store }: TailRules): URL | TailRefusal {
  if (!liveTail.enabled) return { why: "off", reason: "Live tail is turned off in the agent's own file" };
  const requested = URL.parse(url);
  if (requested === null || !["http:", "https:"].includes(requested.protocol))
    return { why: "address", reason: "The console's address is no URL of http or https" };
  const allowed = new Set([...store.endpoints, ...liveTail.hosts].flatMap((one) => hostOf(one) ?? []));
  if (!allowed.has(hostOf(requested.origin) ?? "")) {
    const reason = `The agent sends lines only to ${[...allowed].join(", ")}, and the console is at ${requested.hostname}`;
    return { why: "address", reason };
  }
  if (requested.protocol === "http:" && store.endpoints.some((one) => /^(?:https|unixs):/.test(one))) {
    const reason = `The agent speaks TLS to the store, so it sends no lines in plain text to ${requested.origin}`;
    return { why: "plain", reason };
  }
  return new URL(`${requested.origin}${requested.pathname.replace(/\/$/, "")}/agents/${TAIL_DOOR}/${id}`);
}

function hostOf(address: string): string | undefined {
  if (/^unixs?:/.test(address)) return LOCALHOST;
  const host = URL.parse(address.includes("://") ? address : `http://${address}`)?.hostname;
  return host !== undefined && LOOPBACK_HOSTS.includes(host) ? LOCALHOST : host;
}
