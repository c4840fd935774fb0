import { sleepUnlessAborted } from "../../base/clock.ts";
import { errorMessage, unlessSystemError } from "../../base/errors.ts";
import { LogLimits } from "../../base/log-limits.ts";
import type { Abortable } from "../../base/until-aborted.ts";
import { parseEndpoint } from "../client/endpoint.ts";
import { PROXY_ITSELF } from "./login.ts";
import type { Members } from "./members.ts";
import { ask, MEMBER_LIST } from "./own-calls.ts";
import { PROXY_LIMITS } from "./proxy-limits.ts";
import type { World } from "./world.ts";

/** `--endpoints-auto-sync-interval`: the client URLs of the voting members replace the endpoints. Never rejects. */
export async function syncEndpoints(
  members: Members,
  { everyMs, clock, logger, signal }: World & Abortable & { readonly everyMs: number },
): Promise<void> {
  const logLimits = new LogLimits({ clock, intervalMs: PROXY_LIMITS.logEveryMs });
  while (!signal.aborted) {
    await sleepUnlessAborted(clock, everyMs, { signal });
    try {
      const list = await ask(MEMBER_LIST, { linearizable: true }, { members, login: PROXY_ITSELF, signal });
      // Tokens that have gone with TLS never go without.
      const needsTls = members.endpoints.every(({ tls }) => tls);
      const endpoints = list.members
        .flatMap(({ isLearner, clientURLs }) => (isLearner ? [] : clientURLs))
        .flatMap((url) => unlessSystemError(() => parseEndpoint(url)) ?? [])
        .filter(({ tls }) => tls || !needsTls);
      const texts = endpoints.map(({ text }) => text);
      if (texts.length === 0 || texts.join() === members.endpoints.map(({ text }) => text).join()) continue;
      members.endpoints = endpoints;
      logger.info({ endpoints: texts }, "the endpoints have changed");
    } catch (error) {
      if (!signal.aborted && logLimits.admit("list") !== undefined)
        logger.warn({ reason: errorMessage(error) }, "cannot read the member list; the endpoints stay");
    }
  }
}
