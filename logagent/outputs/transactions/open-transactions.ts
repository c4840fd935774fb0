import type { BatchedSink } from "../batching/batched-sink.ts";
import { KafkaTransactionalDestination } from "../kafka/transactions/kafka-transactional-destination.ts";
import type { SinkOptions } from "../options.ts";
import type { TransactionalSink } from "../output.ts";
import { transactionOptionsOf } from "./names.ts";
import { TransactionSink } from "./transaction-sink.ts";

/** A transaction that follows the flush interval waits this long for the reads of its flush time. */
const LINGER_MS = 40;

/**
 * Creates the transactional Kafka sink for an identity, without connecting. It shares the memory budget, dead letters
 * and observer of `host`, the agent's at-least-once sink.
 */
export function openTransactions(
  options: SinkOptions,
  { host, identity }: { readonly host: BatchedSink; readonly identity: string },
): TransactionalSink {
  const { transactions } = options;
  const destination = new KafkaTransactionalDestination(
    options,
    transactionOptionsOf(transactions, identity),
    host.deps,
  );
  const { budget, leave } = host.shareMemory({
    inFlightBytes: () => sink.inFlightBytes,
    limitSpares: (spareBytes) => destination.buffers.limitSpares(spareBytes),
  });
  const sink: TransactionSink = new TransactionSink({
    identity,
    destination,
    limits: { ...transactions, lingerMs: transactions.lingerMs ?? LINGER_MS, startsSmall: true },
    deps: transactions.lingerMs === undefined ? host.deps : { ...host.deps, flush: undefined },
    budget,
    onClose: leave,
  });
  return sink;
}
