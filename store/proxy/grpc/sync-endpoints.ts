import type { Abortable } from "../../../base/async/abort.ts";
import { sleepUnlessAborted } from "../../../base/async/clock.ts";
import { errorMessage, unlessSystemError } from "../../../base/errors.ts";
import { LogRateLimiter } from "../../../base/log/rate-limiter.ts";
import type { ProxyAddress } from "../../../conf/store/proxy-settings.ts";
import { parseEndpoint } from "../../client/endpoint.ts";
import type { ProxyDeps } from "../deps.ts";
import { isOwn } from "../find-members.ts";
import { PROXY_LIMITS } from "../proxy-limits.ts";
import { internalCall, MEMBER_LIST } from "./internal-calls.ts";
import { PROXY_IDENTITY } from "./login.ts";
import type { MemberPool } from "./member-pool.ts";

interface SyncOptions extends ProxyDeps, Abortable {
  readonly everyMs: number;
  readonly address: ProxyAddress;
}

/** `--endpoints-auto-sync-interval`: replaces the endpoints with the voting members' client URLs. Never rejects. */
export async function syncEndpoints(
  members: MemberPool,
  { everyMs, address, clock, logger, signal }: SyncOptions,
): Promise<void> {
  const logLimits = new LogRateLimiter({ clock, intervalMs: PROXY_LIMITS.logEveryMs });
  while (!signal.aborted) {
    await sleepUnlessAborted(clock, everyMs, { signal });
    try {
      const list = await internalCall(
        MEMBER_LIST,
        { linearizable: true },
        { members, login: PROXY_IDENTITY, signal },
      );
      // Never downgrade from TLS, which would expose tokens.
      const needsTls = members.endpoints.every(({ tls }) => tls);
      const listed = list.members
        .flatMap(({ isLearner, clientURLs }) => (isLearner ? [] : clientURLs))
        .flatMap((url) => unlessSystemError(() => parseEndpoint(url)) ?? [])
        .filter(({ tls }) => tls || !needsTls);
      // Members may advertise the proxy's address to keep clients on it.
      const own = await Promise.all(listed.map((endpoint) => isOwn(endpoint, address)));
      const endpoints = listed.filter((_, index) => !own[index]);
      const texts = endpoints.map(({ text }) => text);
      if (texts.length === 0 || texts.join() === members.endpoints.map(({ text }) => text).join()) continue;
      members.endpoints = endpoints;
      logger.info({ endpoints: texts }, "the endpoints have changed");
    } catch (error) {
      if (!signal.aborted && logLimits.admit("list") !== undefined)
        logger.warn(
          { reason: errorMessage(error) },
          "cannot read the member list, keeping the current endpoints",
        );
    }
  }
}
