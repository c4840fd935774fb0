import { errorMessage } from "../../../base/errors.ts";
import { StoreError } from "../../proto/errors.ts";
import { RangeRequest } from "../../proto/gen/rpc.ts";
import { NONE } from "../../raft/types.ts";
import type { Replica } from "../../replica/replica.ts";
import { alarmName } from "../maintenance/alarm-name.ts";

/** Timeout for a health check's linearizable read. */
const CHECK_LIMIT_MS = 5_000;
const NO_LEADER = "RAFT NO LEADER";

/** Resolves with the reason for a failure, or undefined on success. */
export type Check = (replica: Replica) => Promise<string | undefined>;

/** The checks of /livez and /readyz, with etcd's names. Each also has its own path, such as /readyz/non_learner. */
export const CHECKS: Readonly<Record<"livez" | "readyz", ReadonlyMap<string, Check>>> = {
  livez: new Map([["serializable_read", livenessFailure]]),
  readyz: new Map<string, Check>([
    [
      "data_corruption",
      async (replica) => (hasAlarm(replica, "CORRUPT") ? "alarm activated: CORRUPT" : undefined),
    ],
    ["serializable_read", (replica) => readFailure(replica, { isSerializable: true })],
    [
      "linearizable_read",
      async (replica) => leaderFailure(replica) ?? readFailure(replica, { isSerializable: false }),
    ],
    ["non_learner", async ({ status }) => (status.isLearner ? "not supported for learner" : undefined)],
  ]),
};

/** The checks that /readyz runs for a query. Deviates from etcd to stay compatible with release 0.1. */
export function readinessChecks(replica: Replica, query: URLSearchParams): ReadonlyMap<string, Check> {
  const excluded = query.getAll("exclude");
  const checks = new Map(CHECKS.readyz);
  if (excluded.includes("CORRUPT")) checks.delete("data_corruption");
  if (query.get("serializable") === "true") checks.delete("linearizable_read");
  // Scripts may wait for a learner to be ready before promoting it.
  if (replica.status.isLearner) checks.delete("non_learner");
  if (hasAlarm(replica, "NOSPACE")) checks.set("NOSPACE", async () => "ALARM NOSPACE");
  return checks;
}

/** etcd's failure reason for /health, or "" if healthy. The `exclude` parameter lists alarms to ignore. */
export async function unhealthyReason(replica: Replica, query: URLSearchParams): Promise<string> {
  const excluded = query.getAll("exclude");
  for (const { alarm } of replica.state.alarms) {
    const name = alarmName(alarm) ?? "UNKNOWN";
    if (!excluded.includes(name)) return `ALARM ${name}`;
  }
  const isSerializable = query.get("serializable") === "true";
  if (!isSerializable && leaderFailure(replica) !== undefined) return NO_LEADER;
  const failure = await readFailure(replica, { isSerializable });
  return failure === undefined ? "" : `RANGE ERROR:${failure}`;
}

function hasAlarm({ state }: Replica, name: string): boolean {
  return state.alarms.some(({ alarm }) => alarmName(alarm) === name);
}

function leaderFailure({ status }: Replica): string | undefined {
  return status.leader === NONE ? NO_LEADER : undefined;
}

async function readFailure(
  replica: Replica,
  { isSerializable }: { readonly isSerializable: boolean },
): Promise<string | undefined> {
  try {
    if (!isSerializable) await replica.readIndex({ signal: AbortSignal.timeout(CHECK_LIMIT_MS) });
    readOneKey(replica);
    return undefined;
  } catch (error) {
    return errorMessage(error);
  }
}

/** A member that deliberately rejects reads is still alive. A restart would only interrupt its snapshot install. */
async function livenessFailure(replica: Replica): Promise<string | undefined> {
  try {
    readOneKey(replica);
    return undefined;
  } catch (error) {
    return error instanceof StoreError ? undefined : errorMessage(error);
  }
}

function readOneKey({ state }: Replica): void {
  const read = state.range(RangeRequest.fromPartial({ key: Buffer.from("health"), limit: 1 }));
  for (let step = read.next(); step.done !== true;) step = read.next();
}
