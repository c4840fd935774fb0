import { type Clock, sleepUnlessAborted } from "../../../base/async/clock.ts";
import { hostKeys } from "../../../conf/fleet/keys.ts";
import { type Answer, type Matches, readAnswer } from "../../../conf/fleet/query.ts";
import type { StoreClient } from "../../../store/client/client.ts";
import { ClientError, isDenied } from "../../../store/client/client-error.ts";
import type { Operation } from "../../../store/client/types.ts";
import { printedError } from "../../errors.ts";
import { byName } from "../../format/text.ts";
import { type Questions, questionText, type Subject } from "./choose-queries.ts";

/** Limits per transaction, below the server's defaults of 128 operations and 1.5 MiB. */
const BATCH = { operationsMax: 100, bytesMax: 512 * 1024 } as const;
/** If logctl is killed, its queries expire this long after the timeout. */
const LEASE_SPARE_SECONDS = 10;
/** Timeout for revoking the lease, which deletes the queries. */
const REVOKE_MS = 2_000;

export interface Asker {
  readonly client: Pick<StoreClient, "txn" | "watch" | "leaseGrant" | "leaseRevoke">;
  readonly prefix: string;
  /** For all queries together. */
  readonly timeoutMs: number;
  readonly clock: Clock;
  readonly signal: AbortSignal;
}

export interface AnsweredSubject extends Subject {
  readonly answers: readonly (Matches & { readonly ip: string })[];
}

export interface Answers {
  readonly subjects: readonly AnsweredSubject[];
  /** Hosts that didn't respond in time. */
  readonly silent: readonly string[];
  /** Why the queries failed, as a clause. */
  readonly failure: string | undefined;
}

/** A plan is useful without responses, so a store error is returned in the result. Rejects with the signal's reason. */
export async function askHosts({ subjects, byHost }: Questions, asker: Asker): Promise<Answers> {
  const answers = new Map<string, Answer>();
  let failure: string | undefined;
  try {
    if (byHost.size > 0) await collect(byHost, answers, asker);
  } catch (error) {
    if (!(error instanceof ClientError)) throw error;
    failure = isDenied(error) ? "this login may not write their questions" : printedError(error);
  }
  const answersTo = (subject: Subject) =>
    subject.asked.toSorted(byName).flatMap((ip) => {
      const matches = answers.get(ip)?.matches[byHost.get(ip)?.indexOf(subject) ?? -1];
      return matches === undefined ? [] : [{ ip, ...matches }];
    });
  return {
    subjects: subjects.map((subject) => ({ ...subject, answers: answersTo(subject) })),
    silent: failure === undefined ? [...byHost.keys()].filter((ip) => !answers.has(ip)).sort(byName) : [],
    failure,
  };
}

async function collect(
  byHost: Questions["byHost"],
  answers: Map<string, Answer>,
  asker: Asker,
): Promise<void> {
  const { client, prefix, timeoutMs, clock } = asker;
  const ttlSeconds = Math.ceil(timeoutMs / 1000) + LEASE_SPARE_SECONDS;
  const { id: lease, header } = await client.leaseGrant(ttlSeconds, { signal: asker.signal });
  const keyOf = (ip: string) => hostKeys(prefix, ip).questions + lease.toString(16);
  const open = new Map([...byHost.keys()].map((ip) => [keyOf(ip), ip]));
  const over = new AbortController();
  const signal = AbortSignal.any([asker.signal, over.signal]);
  const timer = sleepUnlessAborted(clock, timeoutMs, { signal }).then(() => over.abort());
  const put = async () => {
    const puts = [...byHost].map(([ip, subjects]) => ({
      key: keyOf(ip),
      value: questionText(subjects),
      lease,
    }));
    for (const success of batchesOf(puts)) await client.txn({ success }, { signal });
  };
  const listen = async () => {
    const range = { key: `${prefix}/`, prefix: true, startRevision: header.revision + 1 };
    for await (const item of client.watch({ ...range, signal })) {
      for (const { kv } of item.kind === "events" ? item.events : []) {
        const ip = open.get(kv.key.toString("utf8"));
        const answer = ip === undefined ? undefined : readAnswer(kv.value);
        if (ip !== undefined && answer !== undefined) answers.set(ip, answer);
      }
      if (answers.size === open.size) return;
    }
  };
  const work = [put(), listen()];
  try {
    await Promise.all(work);
  } catch (error) {
    asker.signal.throwIfAborted();
    if (!over.signal.aborted) throw error;
  } finally {
    over.abort();
    // If the revoke fails, the lease expires.
    await Promise.allSettled([
      timer,
      ...work,
      client.leaseRevoke(lease, { signal: AbortSignal.timeout(REVOKE_MS) }),
    ]);
  }
}

function* batchesOf(
  puts: readonly { readonly key: string; readonly value: string; readonly lease: bigint }[],
): Generator<readonly Operation[]> {
  let batch: Operation[] = [];
  let bytes = 0;
  for (const put of puts) {
    batch.push({ kind: "put", ...put });
    bytes += Buffer.byteLength(put.value);
    if (batch.length < BATCH.operationsMax && bytes < BATCH.bytesMax) continue;
    yield batch;
    batch = [];
    bytes = 0;
  }
  if (batch.length > 0) yield batch;
}
