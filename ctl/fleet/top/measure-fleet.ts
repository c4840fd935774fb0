/** Measures the volume of the selected hosts, once or repeatedly, for `logctl top` and the console. */

import { VOLUME_FEATURE } from "../../../conf/diagnostics/agent-status.ts";
import { ALL } from "../../../conf/fleet/keys.ts";
import {
  encodeTopQuery,
  readTopResponse,
  TOP_RESPONSE_BYTES_MAX,
  TOP_ROWS_MAX,
  TOP_WINDOW_MS,
  type TopQuery,
  type TopResponse,
} from "../../../conf/fleet/top-query.ts";
import type { StoreClient } from "../../../store/client/client.ts";
import { isDenied } from "../../../store/client/client-error.ts";
import { CommandFailed } from "../../errors.ts";
import { namedHosts } from "../../format/text.ts";
import { timeNow } from "../context.ts";
import { type AskContext, askHosts, type Outcome } from "../queries/ask-hosts.ts";
import { readTargets, type Target, type TargetFlags, type Targets } from "../queries/targets.ts";
import { type HostVolume, isPerHost, sumHosts, type TopReport } from "./top-report.ts";

/** The hosts share this for the rows of one measurement. */
const RESPONSES_BYTES_MAX = 2 * 1024 * 1024;
/** Beyond this many hosts the default window is the shortest, because asking them takes seconds too. */
const LARGE_FLEET_HOSTS = 1_000;
/** The load that repeated measurements put on the store, for a fleet of any size. */
export const LOAD_PER_SECOND_MAX = { hosts: 100, bytes: 32 * 1024 } as const;

export interface TopContext extends AskContext {
  readonly client: AskContext["client"] & Pick<StoreClient, "range" | "get">;
}

export interface TopRequest extends Pick<TopQuery, "by" | "sort">, Pick<TargetFlags, "group" | "host"> {
  readonly limit: number;
  readonly windowMs?: number | undefined;
}

export interface Measured {
  readonly report: TopReport;
  /** The time from the start of this measurement until another may start, so that the load stays within its limits. */
  readonly loadMs: number;
}

export interface SelectedHosts extends Pick<Targets, "targets" | "rejecting"> {
  /** The least `loadMs` of measuring these hosts. */
  readonly loadMs: number;
  /** Monotonic. */
  readonly expiresAtMs: number;
}

/**
 * Finding a group's hosts reads the statuses of the whole fleet, so `previous` is returned until the load limit allows that
 * again. Throws ClientError, or CommandFailed if the selection is empty or the user may not read it.
 */
export async function selectHosts(
  context: TopContext,
  request: TopRequest,
  previous?: SelectedHosts,
): Promise<SelectedHosts> {
  const nowMs = context.clock.monotonicMs();
  if (previous !== undefined && nowMs < previous.expiresAtMs) return previous;
  const { targets, rejecting, statusesRead } = await readSelection(context, request);
  const msPerHost = 1000 / LOAD_PER_SECOND_MAX.hosts;
  const loadMs = targets.filter(({ state }) => state === "online").length * msPerHost;
  return { targets, rejecting, loadMs, expiresAtMs: nowMs + statusesRead * msPerHost };
}

/** Throws ClientError, or CommandFailed if the selection is empty or the user may ask none of its hosts. */
export async function measureFleet(
  context: TopContext,
  request: TopRequest,
  selected?: SelectedHosts,
): Promise<Measured> {
  const { by, sort, limit } = request;
  const { targets, rejecting, loadMs } = selected ?? (await selectHosts(context, request));
  const inState = (wanted: Target["state"]) =>
    targets.flatMap(({ agent, state }) => (state === wanted ? agent : []));
  const online = inState("online");
  const windowMs = request.windowMs ?? TOP_WINDOW_MS[online.length > LARGE_FLEET_HOSTS ? "min" : "default"];
  const rowsMax = isPerHost(by) ? limit : TOP_ROWS_MAX;
  const bytesMax = Math.min(TOP_RESPONSE_BYTES_MAX, Math.floor(RESPONSES_BYTES_MAX / online.length));
  const { byHost, writtenBytes } = await askHosts<Exclude<TopResponse, { waitMs: number }>>(context, online, {
    value: encodeTopQuery({ by, sort, windowMs, rowsMax, bytesMax }),
    earliestMs: windowMs,
    windowMs,
    read: readTopResponse,
  });
  const having = (outcome: Outcome<never>) => online.filter((host) => byHost.get(host) === outcome);
  const [denied, notAsked] = [having("denied"), having("not asked")];
  if (denied.length > 0 && denied.length + notAsked.length === online.length)
    throw new CommandFailed(
      `permission denied for ${namedHosts(denied)}: measuring a host requires write permission on ${context.prefix}/<agent-id>/questions/`,
    );
  const responses = new Map<string, HostVolume>();
  const failed: { host: string; reason: string }[] = [];
  for (const host of online) {
    const outcome = byHost.get(host);
    if (typeof outcome !== "object") continue;
    if ("error" in outcome) failed.push({ host, reason: outcome.error });
    else responses.set(host, outcome);
  }
  const hosts = {
    responded: responses.size,
    offline: inState("offline"),
    tooOld: inState("too old"),
    silent: having("silent"),
    denied,
    notAsked,
    configRejected: online.filter((host) => rejecting.has(host)),
    failed,
  };
  return {
    report: { time: timeNow(context), by, sort, windowMs, ...sumHosts(responses, request), hosts },
    loadMs: Math.max(loadMs, Math.ceil((writtenBytes * 1000) / LOAD_PER_SECOND_MAX.bytes)),
  };
}

async function readSelection(context: TopContext, { group = [], host = [] }: TopRequest) {
  const isWholeFleet = group.length + host.length === 0;
  try {
    return await readTargets(context, { group: isWholeFleet ? [ALL] : group, host }, VOLUME_FEATURE);
  } catch (error) {
    if (isWholeFleet && error instanceof CommandFailed)
      throw new CommandFailed(`no agents under ${context.prefix}/`);
    if (!isDenied(error)) throw error;
    throw new CommandFailed(
      `permission denied: listing the hosts requires read permission on ${context.prefix}/; name your hosts with --host`,
    );
  }
}
