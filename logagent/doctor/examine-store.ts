/** The checks that query the store: endpoints, login, list, identity and clock. */

import { hostname } from "node:os";
import { nodeDisk as disk } from "../../base/fs/node-disk.ts";
import type { Entry } from "../../conf/collect/entry.ts";
import { CONFIG_NAME } from "../../conf/fleet/keys.ts";
import type { StoreClient } from "../../store/client/client.ts";
import { parseEndpoint } from "../../store/client/endpoint.ts";
import type { FollowedHost } from "../control/config/host-follower.ts";
import { hostOf } from "../control/control-deps.ts";
import { readSavedLogin } from "../control/login/saved-login.ts";
import { skipped } from "./checks/finding.ts";
import { checkIdentity, checkList, checkNoIdentity } from "./checks/list.ts";
import { checkEndpoints, checkPermissions, checkRefusedLogin } from "./checks/store.ts";
import { checkClock } from "./checks/time.ts";
import { type CheckContext, deadline, LOOKUP_STEPS } from "./examination.ts";
import { fetchClaimants, fetchList, findIdentity, keptEntries } from "./facts/list.ts";
import { lookUpAhead } from "./facts/lookups.ts";
import {
  clientOf,
  measureClockSkew,
  probeEndpoint,
  probePermissions,
  requiredPermissions,
  storeErrorInfo,
} from "./facts/store.ts";

export interface StoreOutcome {
  /** The entries that the agent runs, if known. */
  readonly entries: readonly Entry[] | undefined;
  /** Absent if the agent has no identity. */
  readonly identity?: string;
  /** The endpoints that responded. */
  readonly reached: readonly string[];
}

/** A client, or the reason why there is none. */
type Access = StoreClient | string;

export async function examineStore(given: CheckContext): Promise<StoreOutcome> {
  const ctx = await withSavedLogin(given);
  const { config, target, timeoutMs, report } = ctx;
  const { store } = config;
  const remote = store.endpoints
    .map((one) => parseEndpoint(one))
    .filter(({ socket }) => socket === undefined);
  await lookUpAhead(
    remote.map(({ address }) => address),
    deadline(LOOKUP_STEPS * timeoutMs),
  );
  const options = { ...deadline(timeoutMs), timeoutMs };
  const isUsable = !ctx.unusable.has("store");
  const endpoints = await Promise.all(
    (isUsable ? store.endpoints : []).map((one) => probeEndpoint(one, store, options)),
  );
  report(
    "store",
    isUsable
      ? checkEndpoints(endpoints, { store, target })
      : [skipped("a file under store.tls cannot be used")],
  );
  const reached = endpoints
    .filter(({ state }) => state.kind !== "unreachable")
    .map(({ endpoint }) => endpoint);
  const clock = examineClock(reached[0], ctx);

  const serving = endpoints.filter(({ state }) => state.kind === "serving").map(({ endpoint }) => endpoint);
  const [refusal] = endpoints.flatMap(({ state }) => (state.kind === "login-refused" ? state.failure : []));
  using client = serving.length === 0 ? undefined : clientOf({ ...store, endpoints: serving }, ctx);
  const access =
    client ??
    (refusal === undefined ? "no store member is available" : "authentication with the store failed");
  const { ip, warnings } = await findIdentity({ ...deadline(timeoutMs), config, client });
  const isRefused = client === undefined && refusal !== undefined;
  if (isRefused) report("login", [checkRefusedLogin(refusal, ip, { store, target })]);
  if (ip === undefined) {
    report("identity", [checkNoIdentity(warnings, target)]);
    for (const check of isRefused ? (["list"] as const) : (["login", "list"] as const))
      report(check, [skipped("the agent ID is unknown")]);
    await clock;
    return { entries: undefined, reached };
  }
  const host = hostOf(ip, ctx);
  const [entries] = await Promise.all([
    examineList(host, access, ctx),
    examineIdentity({ ip, warnings }, access, ctx),
    isRefused || examinePermissions(host, access, ctx),
    clock,
  ]);
  return { entries, identity: ip, reached };
}

/** The doctor never asks the controller, because a new login would replace the running agent's password. */
async function withSavedLogin(ctx: CheckContext): Promise<CheckContext> {
  const { store, dataDir, ip } = ctx.config;
  const saved = store.login.url === undefined ? undefined : await readSavedLogin({ disk, dataDir }, ip);
  if (saved === undefined) return ctx;
  const login = { username: saved.user, password: saved.password };
  return { ...ctx, config: { ...ctx.config, store: { ...store, ...login } } };
}

async function examineClock(
  endpoint: string | undefined,
  { config, target, isSynchronized, timeoutMs, report }: CheckContext,
): Promise<void> {
  const skew =
    endpoint === undefined
      ? "no store member is reachable"
      : await measureClockSkew(endpoint, config.store, deadline(timeoutMs));
  report("clock", checkClock({ isSynchronized, skew }, target));
}

async function examinePermissions(host: FollowedHost, access: Access, ctx: CheckContext): Promise<void> {
  const {
    config: { store },
    target,
    subjects,
    timeoutMs,
    report,
  } = ctx;
  if (typeof access === "string") return report("login", [skipped(access)]);
  const { ip, keys } = host;
  const statusKey = store.statusKey.replace("%s", ip);
  const isUsual =
    keys.list === `${keys.prefix}/${ip}/${CONFIG_NAME}` && statusKey === `${keys.prefix}/${ip}/status`;
  const user = store.username || /^CN=(.*)$/m.exec(subjects.store ?? "")?.[1];
  const probed = await probePermissions(access, requiredPermissions(host, statusKey), deadline(timeoutMs));
  report("login", [
    checkPermissions({ ...probed, ip, user, prefix: isUsual ? keys.prefix : undefined }, { store, target }),
  ]);
}

async function examineList(
  host: FollowedHost,
  access: Access,
  { config, target, timeoutMs, report }: CheckContext,
): Promise<readonly Entry[] | undefined> {
  const { state, entries } =
    typeof access === "string"
      ? { state: { kind: "unread", why: access } as const, entries: undefined }
      : await fetchList(host, { ...deadline(timeoutMs), config, client: access });
  const kept = entries === undefined ? await keptEntries(host, config) : undefined;
  report("list", checkList({ state, keptEntries: kept?.length }, { store: config.store, target }));
  return entries ?? kept;
}

async function examineIdentity(
  identity: { readonly ip: string; readonly warnings: readonly string[] },
  access: Access,
  { config, target, timeoutMs, report }: CheckContext,
): Promise<void> {
  const { store } = config;
  const claimants =
    typeof access === "string"
      ? access
      : await fetchClaimants(store.statusKey.replace("%s", identity.ip), {
          ...deadline(timeoutMs),
          config,
          client: access,
        }).catch((error: unknown) => `cannot read the agent's status: ${storeErrorInfo(error).message}`);
  report("identity", checkIdentity({ ...identity, hostname: hostname(), claimants }, { store, target }));
}
