import { z } from "zod";
import type { Abortable } from "../../../base/async/abort.ts";
import { sleepUnlessAborted } from "../../../base/async/clock.ts";
import { errorMessage } from "../../../base/errors.ts";
import { LogRateLimiter } from "../../../base/log/rate-limiter.ts";
import { tryParseJson } from "../../../base/text/json.ts";
import { keyRange } from "../../client/key-range.ts";
import { Member, MemberListResponse } from "../../proto/gen/rpc.ts";
import { CallError, type UnaryHandler } from "../../server/rpc/service.ts";
import type { ProxyDeps } from "../deps.ts";
import { PROXY_LIMITS } from "../proxy-limits.ts";
import { GRANT, internalCall, PUT, RANGE, RENEW, REVOKE } from "./internal-calls.ts";
import { PROXY_IDENTITY, tokenOf } from "./login.ts";
import type { MemberPool } from "./member-pool.ts";

export interface RegistrationOptions extends ProxyDeps {
  readonly members: MemberPool;
  /** Empty if registration is disabled. */
  readonly prefix: string;
  readonly ttlSeconds: number;
  /** The proxy's advertised client address. */
  readonly address: string;
  readonly hostName: string;
}

/** The registration format of etcd's gRPC resolver. `Metadata` is a nested JSON string. */
const recordSchema = z.object({ Addr: z.string(), Metadata: z.unknown() });
const metadataSchema = z.object({ name: z.string() });

/** Keeps this proxy registered under a lease until the signal aborts, then revokes the lease. Never rejects. */
export async function keepRegistered(options: RegistrationOptions, { signal }: Abortable): Promise<void> {
  const { members, prefix, address, hostName, clock, logger } = options;
  const own = { members, login: PROXY_IDENTITY, signal } as const;
  const logLimits = new LogRateLimiter({ clock, intervalMs: PROXY_LIMITS.logEveryMs });
  const key = `${prefix}/${address}`;
  const value = JSON.stringify({ Op: 0, Addr: address, Metadata: JSON.stringify({ name: hostName }) });
  let lease: bigint | undefined;
  let isWritten = false;
  while (!signal.aborted) {
    let pauseMs: number = PROXY_LIMITS.registerRetryMs;
    try {
      if (lease === undefined || (await internalCall(RENEW, { ID: lease }, own)).TTL <= 0) {
        isWritten = false;
        lease = (await internalCall(GRANT, { TTL: options.ttlSeconds }, own)).ID;
      }
      if (!isWritten) {
        await internalCall(PUT, { key: Buffer.from(key), value: Buffer.from(value), lease }, own);
        logger.info({ key }, "registered this proxy");
      }
      isWritten = true;
      pauseMs = Math.min((options.ttlSeconds * 1000) / 3, RENEW_MS_MAX);
    } catch (error) {
      if (!signal.aborted && logLimits.admit(key) !== undefined)
        logger.warn({ key, reason: errorMessage(error) }, "cannot register this proxy, trying again");
    }
    await sleepUnlessAborted(clock, pauseMs, { signal });
  }
  if (lease === undefined) return;
  await internalCall(REVOKE, { ID: lease }, { members, login: PROXY_IDENTITY }).catch((error: unknown) =>
    logger.warn(
      { key, reason: errorMessage(error) },
      "cannot deregister this proxy; the registration will expire with its lease",
    ),
  );
}

/** Caps the renewal interval, so that a revoked lease is noticed even with a long TTL. */
const RENEW_MS_MAX = 60_000;

/**
 * A MemberList that returns the registered proxies, so that auto-syncing clients stay on them. Reads the registrations
 * with the client's token. If that fails, the list contains only this proxy.
 */
export function listProxies({ members, prefix, address, hostName }: RegistrationOptions): UnaryHandler {
  const registered = async (context: Parameters<UnaryHandler>[1]) => {
    const caller = { members, login: tokenOf(context), signal: context.signal };
    try {
      const { kvs } = await internalCall(RANGE, keyRange(`${prefix}/`, { prefix: true }), caller);
      return kvs.flatMap(({ value }) => memberOf(value.toString()) ?? []);
    } catch (error) {
      if (error instanceof CallError) return [];
      throw error;
    }
  };
  return async (_, context) => {
    const found = prefix === "" ? [] : await registered(context);
    const list = found.length > 0 ? found : [Member.fromPartial({ name: hostName, clientURLs: [address] })];
    return MemberListResponse.encode({ header: undefined, members: list }).finish();
  };
}

function memberOf(value: string): Member | undefined {
  const record = recordSchema.safeParse(tryParseJson(value)).data;
  const name = metadataSchema.safeParse(tryParseJson(String(record?.Metadata))).data?.name ?? "";
  return record && Member.fromPartial({ name, clientURLs: [record.Addr] });
}
