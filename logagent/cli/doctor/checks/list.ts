/** Checks the agent's list and its identity in the fleet. */

import { counted, someOf } from "../../../../base/text/format.ts";
import type { AgentConfig } from "../../../../conf/agent/config.ts";
import type { AgentStatus } from "../../../../conf/diagnostics/agent-status.ts";
import { type Finding, failed, ok, skipped, warning } from "../../../diagnostics/checks/finding.ts";
import {
  edit,
  editConfig,
  editOption,
  logctl,
  restart,
  withPassword,
} from "../../../diagnostics/checks/fixes.ts";
import { command, durationText, sizeText } from "../../../diagnostics/checks/format.ts";
import type { Target } from "../../../diagnostics/checks/target.ts";

/** The scratch file for editing a list. It gets overwritten, so it has an unusual name. */
const DRAFT = "doctor-list.json";
/** A line that is unacknowledged for this long is stuck. */
const UNACKED_MS_MAX = 60_000;
/** Status flags that other checks already cover, or that need no action. */
const IGNORED_FLAGS =
  /^(?:topic-(?!waiting)|more-topic-flags|worst-truncated|identity-con|address-shared|another-machine|memory-limits-reading|config-slip)/;

export type ListState =
  | { readonly kind: "unread"; readonly why: string }
  | { readonly kind: "missing"; readonly key: string }
  /** `key` holds the invalid list. */
  | {
      readonly kind: "refused";
      readonly key: string;
      readonly isStaged: boolean;
      readonly reason: string;
      readonly isOutsideAllow?: boolean;
    }
  | {
      readonly kind: "valid";
      readonly entries: number;
      readonly revision: number;
      readonly keys: readonly string[];
      readonly warnings: readonly string[];
      readonly groupsWithoutList: readonly { readonly group: string; readonly key: string }[];
    };

export interface ListFacts {
  readonly state: ListState;
  /** The size of the last good list, if the other checks fall back to it. */
  readonly keptEntries: number | undefined;
}

/** An agent that publishes a status under this identity. */
export interface Claimant {
  /** Undefined if it can't be parsed. */
  readonly status: AgentStatus | undefined;
  /** Its lease is recorded in our data folder. */
  readonly hasOurLease: boolean;
}

export interface IdentityFacts {
  readonly ip: string;
  readonly hostname: string;
  /** Warnings about the address that `ip: auto` chose. */
  readonly warnings: readonly string[];
  /** A string says why the store couldn't be queried. */
  readonly claimants: readonly Claimant[] | string;
}

interface Context {
  readonly store: AgentConfig["store"];
  readonly target: Target;
}

export function checkList({ state, keptEntries }: ListFacts, { store, target }: Context): readonly Finding[] {
  const kept =
    keptEntries === undefined
      ? ""
      : `; the checks below go by the last good list (${counted(keptEntries, "entry", "entries")})`;
  const put = (key: string, ...before: readonly string[]) =>
    withPassword(store, [...before, edit(DRAFT), `${logctl(store, "put", "--", key)} < ${DRAFT}`]);
  switch (state.kind) {
    case "unread":
      return [skipped(state.why + kept)];
    case "missing": {
      const advice =
        'Put a list, such as [{"path": "/var/log/syslog", "topic": "syslog"}], or add the agent to a group.';
      return [
        failed(`the store has no list under ${state.key}, and none of a group${kept}`, {
          advice,
          commands: put(state.key),
        }),
      ];
    }
    case "refused": {
      const get = `${logctl(store, "get", "--print-value-only", "--", state.key)} > ${DRAFT}`;
      return [
        failed(
          `the agent refuses ${state.isStaged ? "what a rollout brings for " : ""}${state.key}: ${state.reason}${kept}`,
          {
            ...(state.isOutsideAllow && {
              advice: `If the path is meant, add it to allow: in ${target.configFile} and restart the agent. Otherwise correct the list.`,
            }),
            commands: state.isStaged ? [logctl(store, "rollout", "status")] : put(state.key, get),
          },
        ),
      ];
    }
    case "valid": {
      const { entries, revision, keys, warnings, groupsWithoutList } = state;
      return [
        ok(`${counted(entries, "entry", "entries")} at revision ${revision}, from ${someOf(keys)}`),
        ...groupsWithoutList.map(({ group, key }) =>
          warning(`group ${group} has no list`, {
            advice: "Correct the name, or put a list for the group.",
            commands: put(key),
          }),
        ),
        ...warnings.map((text) =>
          warning(text, {
            advice: "Correct the entry and put the list again, or leave it if it is meant so.",
          }),
        ),
      ];
    }
    default:
      return state satisfies never;
  }
}

/** `why` lists the reasons why no endpoint has a route. */
export function checkNoIdentity(why: readonly string[], target: Target): Finding {
  const text = `ip is auto, and this machine's address cannot be found${why.length === 0 ? "" : `: ${someOf(why)}`}`;
  return failed(text, editConfig(target, "Look at the network, or set ip: to a name."));
}

export function checkIdentity(facts: IdentityFacts, context: Context): readonly Finding[] {
  const { ip, claimants } = facts;
  const { target, store } = context;
  const warnings = facts.warnings.map((text) =>
    warning(text, editConfig(target, "Put a list under the machine's address, or set ip: to a name.")),
  );
  if (typeof claimants === "string") return [skipped(`${claimants}; the agent goes by ${ip}`), ...warnings];
  if (target.isInvisible && claimants.length === 1)
    return [skipped(`the agent with the identity ${ip} may be the one that cannot be seen`), ...warnings];
  const own = claimants.find((claimant) => isOwn(claimant, facts, target));
  const others = claimants.filter((claimant) => claimant !== own);
  // In a container the previous run has the same PID, so either claimant may be taken for our own.
  const isWaiting = (one: Claimant) =>
    isOwn(one, facts, target) && one.status?.flags.includes("identity-awaited") === true;
  if (others.length === 1 && claimants.some(isWaiting)) {
    const advice = "Keep the identity, and run the doctor again when that lease has ended.";
    return [
      warning(`the status key of ${ip} is still held, perhaps by a run that was killed`, { advice }),
      ...warnings,
    ];
  }
  if (others.length > 0) {
    const names = others.map(({ status }) =>
      status?.instance ? `process ${status.instance.pid} on ${status.instance.host}` : "one without a name",
    );
    const fix = editOption(target, {
      variable: "LOGAGENT_IP",
      advice: "Give one of them another ip:, and put a list for it.",
    });
    return [failed(`another agent has the identity ${ip}: ${someOf(names)}`, fix), ...warnings];
  }
  if (target.running === undefined) return [ok(`no other agent has the identity ${ip}`), ...warnings];
  if (own?.status === undefined) {
    const advice = "It may have just started, or run with other values than were checked. Its log says more.";
    const commands =
      target.unit === undefined
        ? []
        : [command("journalctl", "--no-pager", "-n", 20, "-u", target.unit.name)];
    return [
      warning(`the agent runs, and the store has no status of it under ${ip}`, { advice, commands }),
      ...warnings,
    ];
  }
  const page = logctl(store, "agents", ip);
  return [
    ok(`this agent alone has the identity ${ip}`),
    ...warnings,
    ...checkStatus(own.status, { page, target }),
  ];
}

/** A killed agent's status stays until its lease expires. A clone has the same leases, but another hostname. */
function isOwn({ status, hasOurLease }: Claimant, { hostname }: IdentityFacts, { running }: Target): boolean {
  const instance = status?.instance;
  if (instance === undefined) return hasOurLease;
  return instance.host === hostname && (hasOurLease || instance.pid === running?.ownPid);
}

/** Reports the problems in the running agent's status. */
function checkStatus(
  { flags, details, totals, config }: AgentStatus,
  { page, target }: { page: string; target: Target },
): readonly Finding[] {
  const problems = flags.filter((flag) => !IGNORED_FLAGS.test(flag)).map((flag) => details?.[flag] ?? flag);
  if (totals.oldestUnackedAgeMs > UNACKED_MS_MAX)
    problems.push(`lines have waited for ${durationText(totals.oldestUnackedAgeMs)}`);
  const audit = command("logagent", "audit", "--config", target.configFile);
  const refusals = (config.failed === undefined ? [] : [config.failed]).map(({ revision, reason }) =>
    failed(`the running agent has refused the list of revision ${revision}: ${reason}`, {
      advice: "If the list is ok above, the agent runs with an older config of its own. Then restart it.",
      commands: restart(target),
    }),
  );
  return [
    ...refusals,
    ...(problems.length === 0 ? [] : [warning(`its status says: ${someOf(problems)}`, { commands: [page] })]),
    ...(totals.bytesLost === 0
      ? []
      : [warning(`it has lost ${sizeText(totals.bytesLost)} since its start`, { commands: [audit] })]),
  ];
}
