import type { AgentConfig } from "../../../conf/agent/config.ts";
import { TAIL_DOOR, type TailRefusal, type TailRequest } from "../../../conf/fleet/tail-query.ts";

export interface TailRules {
  readonly liveTail: AgentConfig["liveTail"];
  readonly store: Pick<AgentConfig["store"], "endpoints" | "tls">;
}

/** The loopback addresses are normalized to this name. */
const THIS_MACHINE = "localhost";
const NAMES_OF_THIS_MACHINE = ["127.0.0.1", "[::1]"];

/** The URL to post the lines to, or the reason why the agent's config forbids it. */
export function tailTarget({ url, id }: TailRequest, { liveTail, store }: TailRules): URL | TailRefusal {
  if (!liveTail.enabled) return { why: "off", reason: "Live tail is turned off in the agent's own file" };
  const asked = URL.parse(url);
  if (asked === null || !["http:", "https:"].includes(asked.protocol))
    return { why: "address", reason: "The console's address is no URL of http or https" };
  const allowed = new Set([...store.endpoints, ...liveTail.hosts].flatMap((one) => hostOf(one) ?? []));
  if (!allowed.has(hostOf(asked.origin) ?? "")) {
    const reason = `The agent sends lines only to ${[...allowed].join(", ")}, and the console is at ${asked.hostname}`;
    return { why: "address", reason };
  }
  if (asked.protocol === "http:" && store.endpoints.some((one) => /^(?:https|unixs):/.test(one))) {
    const reason = `The agent speaks TLS to the store, so it sends no lines in plain text to ${asked.origin}`;
    return { why: "plain", reason };
  }
  return new URL(`${asked.origin}${asked.pathname.replace(/\/$/, "")}/agents/${TAIL_DOOR}/${id}`);
}

function hostOf(address: string): string | undefined {
  if (/^unixs?:/.test(address)) return THIS_MACHINE;
  const host = URL.parse(address.includes("://") ? address : `http://${address}`)?.hostname;
  return host !== undefined && NAMES_OF_THIS_MACHINE.includes(host) ? THIS_MACHINE : host;
}
