import { linesRightKey, type TailRefusal } from "../../../conf/fleet/tail-query.ts";
import type { TailState } from "../../protocol/tail.ts";
import { Refusal } from "../http/api-error.ts";
import type { Visit } from "../http/module.ts";

const ADVERTISE = "--advertise-url of logctl console, or --advertise-console-url of logstore";

const NEXT: ReadonlyMap<string, string> = new Map([
  ["off", "Set liveTail.enabled: true there, and restart the agent."],
  [
    "address",
    `Name an address of the console on one of those hosts with ${ADVERTISE}. Or add the console's host to liveTail.hosts in the agent's own file.`,
  ],
  ["plain", "Serve the console over https, with a certificate that the store's authority has signed."],
  ["task", "The page of the host shows the tasks that run."],
  ["busy", "Close another live tail of this host. This one then starts by itself."],
  [
    "unreachable",
    `Let the console listen on an address that agents reach, and name it with ${ADVERTISE}. Look at firewalls and proxies between them too.`,
  ],
]);

export function refusedState(
  { why, reason }: TailRefusal,
  { advertisedUrl }: Pick<Visit, "advertisedUrl">,
): TailState {
  // No `liveTail.hosts` setting lets an agent reach another machine's loopback address.
  const isLocal = /^https?:\/\/(?:localhost\b|127\.|0\.0\.0\.0|\[::1?\])/.test(advertisedUrl);
  const next = NEXT.get(why === "address" && isLocal ? "unreachable" : why);
  return { kind: "stuck", problem: `${reason}.`, next: next ?? "The agent's log has more about it." };
}

export const UNREADABLE: TailState = {
  kind: "stuck",
  problem: "The agent's answer cannot be read.",
  next: "Use a console that is as new as the agent.",
};

export function silentState({ isAlive }: { readonly isAlive: boolean }): TailState {
  return isAlive
    ? {
        kind: "stuck",
        problem: "The agent does not answer.",
        next: "Most likely it is too old for live tail: upgrade it. If it has a login, run logctl fleet enroll for it again.",
      }
    : {
        kind: "stuck",
        problem: "No agent runs on this host.",
        next: "Start it. Its lines then appear here.",
      };
}

export function noRightToLines({ prefix, id }: { readonly prefix: string; readonly id: string }): Refusal {
  const grant = `logctl role grant-permission ROLE read ${linesRightKey(prefix, id)}`;
  return new Refusal(
    "denied",
    `This login may not see the lines of ${id}. An administrator allows it with: ${grant}`,
  );
}

export function noRightToAsk(folder: string): Refusal {
  const grant = `logctl role grant-permission ROLE --prefix readwrite ${folder}`;
  return new Refusal("denied", `This login may not ask the agent. An administrator allows it with: ${grant}`);
}
