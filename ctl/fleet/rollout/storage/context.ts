import type { Clock } from "../../../../base/async/clock.ts";
import type { Random } from "../../../../base/random.ts";
import type { StoreClient } from "../../../../store/client/client.ts";
import type { ClientError } from "../../../../store/client/client-error.ts";
import type { ClientErrorCode } from "../../../../store/client/types.ts";
import { persist } from "../../../retry.ts";

export type RolloutClient = Pick<
  StoreClient,
  "range" | "txn" | "watch" | "leaseGrant" | "leaseKeepAlive" | "leaseRevoke"
>;

/** All that the engine knows of the world. */
export interface Ports {
  readonly client: RolloutClient;
  /** Of the fleet, without a slash at its end. */
  readonly prefix: string;
  /** Who acts, for the history and for other operators. */
  readonly user: string;
  readonly clock: Clock;
  readonly random: Random;
  /** Takes sentences for a person, one line each. They may hold any text of users and agents. */
  readonly report: (line: string) => void;
  readonly signal: AbortSignal;
}

/** Ports whose calls wait for a store that is away. */
export interface PatientPorts extends Ports {
  /** How often the store was found away. */
  readonly outages: () => number;
}

/** After these nobody knows whether a write was done. */
const NO_ANSWER: readonly ClientErrorCode[] = [
  "Unreachable",
  "DeadlineExceeded",
  "NoLeader",
  "LeaderChanged",
  "Stopped",
  "Timeout",
  "TimeoutLeaderFail",
  "TimeoutConnectionLost",
  "TimeoutLeaderTransfer",
  "InstallingSnapshot",
  "TooManyRequests",
];

/**
 * Calls without an answer are sent again. That is safe for the engine's writes, because each one breaks its own compare. So a
 * compare that fails may mean that the first try was done: the caller reads to find out.
 */
export function patiently(ports: Ports): PatientPorts {
  const { client, clock, signal, report } = ports;
  let outages = 0;
  const onRetry = (error: ClientError, attempt: number) => {
    if (attempt === 1) report(`The store does not answer, trying again: ${error.detail}`);
    outages += 1;
  };
  const retry = <Result>(call: () => Promise<Result>) =>
    persist(call, { signal, clock, isRetryable: isUnanswered, onRetry });
  return {
    ...ports,
    outages: () => outages,
    client: {
      range: (key, options) => retry(() => client.range(key, options)),
      txn: (transaction, options) => retry(() => client.txn(transaction, options)),
      leaseGrant: (ttlSeconds, options) => retry(() => client.leaseGrant(ttlSeconds, options)),
      leaseKeepAlive: (id, options) => client.leaseKeepAlive(id, options),
      leaseRevoke: (id, options) => client.leaseRevoke(id, options),
      watch: (options) => client.watch(options),
    },
  };
}

/** The same client, for who wants to hear of its transactions. */
export function withTxn(client: RolloutClient, txn: RolloutClient["txn"]): RolloutClient {
  return {
    txn,
    range: (key, options) => client.range(key, options),
    watch: (options) => client.watch(options),
    leaseGrant: (ttlSeconds, options) => client.leaseGrant(ttlSeconds, options),
    leaseKeepAlive: (id, options) => client.leaseKeepAlive(id, options),
    leaseRevoke: (id, options) => client.leaseRevoke(id, options),
  };
}

export function isUnanswered(error: ClientError): boolean {
  return error.retryable || NO_ANSWER.includes(error.code);
}

/** The wall clock in ISO 8601. */
export function timeNow({ clock }: Pick<Ports, "clock">): string {
  return new Date(clock.wallMs()).toISOString();
}
