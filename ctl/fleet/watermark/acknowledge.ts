/** Records that an operator accepts a loss. `logctl watermark --acknowledge` and the console share this. */
import { acknowledgedKey, hostKeys } from "../../../conf/fleet/keys.ts";
import { UNTRUSTED_BYTES_MAX } from "../../../conf/fleet/untrusted-json.ts";
import { acknowledgmentOf, type TopicRange } from "../../../conf/fleet/verdict.ts";
import {
  ANY_TOPIC,
  type Gap,
  REASON_CHARACTERS_MAX,
  readAcknowledged,
} from "../../../conf/fleet/watermark.ts";
import { ignoreRefusal, isDenied } from "../../../store/client/client-error.ts";
import { UsageError } from "../../errors.ts";
import { setKey, unchanged } from "../batches.ts";
import type { FleetContext } from "../context.ts";
import type { FleetStore } from "../fleet-keys.ts";
import type { AskContext } from "../queries/ask-hosts.ts";
import type { TargetFlags } from "../queries/targets.ts";
import { awaitWatermark } from "./await-watermark.ts";
import { expireDeletedNode } from "./dismiss.ts";
import { readKnownHosts } from "./known-hosts.ts";

/** Each failed compare means that another operator's write has succeeded. */
const WRITES_MAX = 10;

type Context = AskContext & FleetStore & Pick<FleetContext, "user">;

interface Request extends Pick<TargetFlags, "group" | "host"> {
  readonly range: TopicRange;
  readonly reason: string;
}

export interface Acknowledged {
  readonly agent: string;
  /** The gaps that were open, and are now acknowledged. */
  readonly gaps: readonly Gap[];
  /** Why some of its gaps may still be open, as a clause. */
  readonly failure: string | undefined;
}

/**
 * Acknowledges each open gap that overlaps the range, as a whole. Returns the hosts that had one, or that failed.
 * Throws UsageError for an invalid reason, ClientError, or CommandFailed for a group without hosts.
 */
export async function acknowledgeGaps(context: Context, request: Request): Promise<readonly Acknowledged[]> {
  const { range } = request;
  const reason = request.reason.trim();
  if (reason === "" || reason.length > REASON_CHARACTERS_MAX)
    throw new UsageError(
      `the reason has ${reason.length} characters, expected 1 to ${REASON_CHARACTERS_MAX}`,
    );
  const readHosts = () => readKnownHosts(context, request);
  const hosts = await awaitWatermark(context, { range, waitMs: 0, waitsFor: [], readHosts });
  const acknowledged = { by: context.user, atMs: context.clock.wallMs(), reason };
  // Such a gap would also cover the losses of topics that the operator has not selected.
  const isTooWide = ({ topic }: Gap) => topic === ANY_TOPIC && (range.topic ?? ANY_TOPIC) !== ANY_TOPIC;
  const results: Acknowledged[] = [];
  for (const { agent, verdict, cause, isOffline, gaps: all } of hosts) {
    const open = all.filter((gap) => gap.acknowledged === undefined);
    const gaps = open.filter((gap) => !isTooWide(gap)).map((gap) => ({ ...gap, acknowledged }));
    const failure = gaps.length === 0 ? undefined : await append(context, agent, gaps);
    if (isOffline && gaps.length > 0) await expireDeletedNode(context, agent).catch(ignoreRefusal);
    if (failure !== undefined) results.push({ agent, gaps: [], failure });
    else if (verdict === "unknown") results.push({ agent, gaps, failure: cause });
    else if (open.some(isTooWide))
      results.push({ agent, gaps, failure: "it has a gap in all topics, so select it without a topic" });
    else if (gaps.length > 0) results.push({ agent, gaps, failure: undefined });
  }
  return results;
}

/** The key's next value. To fit, the oldest records lose their file lists, and are then dropped. Undefined if `added` alone is too large. */
export function acknowledgedValue(earlier: readonly Gap[], added: readonly Gap[]): string | undefined {
  const acknowledged = [...earlier, ...added];
  const fits = () => Buffer.byteLength(JSON.stringify({ acknowledged })) <= UNTRUSTED_BYTES_MAX;
  for (const [index, { files, ...rest }] of acknowledged.entries())
    if (files !== undefined && !fits()) acknowledged[index] = rest;
  while (!fits()) acknowledged.shift();
  return acknowledged.length < added.length ? undefined : JSON.stringify({ acknowledged });
}

/** Returns why that failed. */
async function append(
  { client, prefix, signal }: Context,
  agent: string,
  gaps: readonly Gap[],
): Promise<string | undefined> {
  const key = acknowledgedKey(hostKeys(prefix, agent));
  try {
    for (let writes = 0; writes < WRITES_MAX; writes += 1) {
      const [kv] = (await client.range(key, { signal })).kvs;
      const earlier = readAcknowledged(kv?.value);
      const added = gaps.filter((gap) => acknowledgmentOf(gap, earlier) === undefined);
      const value = acknowledgedValue(earlier, added);
      if (value === undefined) return "it has too many gaps to acknowledge at once, so select fewer";
      const write = { compare: [unchanged(key, kv?.modRevision ?? 0)], success: [setKey(key, value)] };
      if ((await client.txn(write, { signal })).succeeded) return undefined;
    }
    return `${key} keeps changing, so try again`;
  } catch (error) {
    if (isDenied(error)) return `this user has no write permission for ${key}`;
    throw error;
  }
}
