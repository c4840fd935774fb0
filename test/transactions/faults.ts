import type { TestContext } from "node:test";
import { FETCH, LIST_OFFSETS } from "../../logagent/sink/kafka/protocol/fetch.ts";
import { Epochs as KafkaEpochs } from "../../logagent/sink/kafka/transactions/epochs.ts";
import { KafkaProducer } from "../../logagent/sink/kafka/transactions/kafka-producer.ts";
import { KafkaTransactionLog } from "../../logagent/sink/kafka/transactions/kafka-transaction-log.ts";
import { Committer } from "../../logagent/sink/transactions/committer.ts";
import { Epochs } from "../../logagent/sink/transactions/epochs.ts";
import { TopicParcels } from "../../logagent/sink/transactions/topic-parcels.ts";
import { Transaction } from "../../logagent/sink/transactions/transaction.ts";

type Mock = TestContext["mock"];

export interface Fault {
  /** The search begins at the seed that showed it last, which saves time. If that shows it no more, all others are tried. */
  readonly seed: number;
  switchOn(mock: Mock): void;
}

/** Deliberate bugs, by name. Each replaces a method of the agent for the time of one test. */
export const FAULTS: Readonly<Record<string, Fault>> = {
  "lines that are committed without their position": {
    seed: 1,
    switchOn: (mock) => mock.method(Transaction.prototype, "positions", () => []),
  },
  "an abort that commits": {
    seed: 2,
    switchOn: (mock) => mock.method(KafkaEpochs.prototype, "abort", KafkaEpochs.prototype.commit),
  },
  "lines that are acknowledged while their commit is on its way": {
    seed: 1,
    switchOn(mock) {
      const { commit } = KafkaProducer.prototype;
      mock.method(
        KafkaProducer.prototype,
        "commit",
        async function (this: KafkaProducer, ...args: Parameters<typeof commit>) {
          commit.apply(this, args).catch(() => undefined);
        },
      );
    },
  },
  "an unanswered commit that counts as aborted": {
    seed: 217,
    switchOn: (mock) => misjudge(mock, "committed", "aborted"),
  },
  "an aborted transaction that counts as committed": {
    seed: 7,
    switchOn: (mock) => misjudge(mock, "aborted", "committed"),
  },
  "a zombie that takes its successor for a timeout": {
    seed: 12,
    switchOn(mock) {
      const { recover } = Epochs.prototype;
      const { read } = KafkaTransactionLog.prototype;
      let reader: KafkaTransactionLog | undefined;
      mock.method(
        KafkaTransactionLog.prototype,
        "read",
        async function (this: KafkaTransactionLog, ...args: Parameters<typeof read>) {
          const found = await read.apply(this, args);
          reader = this;
          return found;
        },
      );
      mock.method(
        Epochs.prototype,
        "recover",
        async function (this: Epochs, ...args: Parameters<typeof recover>) {
          const verdict = await recover.apply(this, args);
          if (verdict.kind !== "superseded") return verdict;
          const producer = await reader
            ?.fence({ signal: new AbortController().signal })
            .catch(() => undefined);
          if (producer === undefined) return verdict;
          Object.defineProperty(this, "producer", { value: producer, configurable: true });
          return { kind: "aborted" };
        },
      );
    },
  },
  "an epoch that goes on while an EndTxn is astray": {
    seed: 25,
    switchOn(mock) {
      const { commit } = KafkaEpochs.prototype;
      mock.method(KafkaEpochs.prototype, "commit", async function (this: KafkaEpochs, signal: AbortSignal) {
        await commit.call(this, signal);
        this.hasStrayEnd = false;
      });
    },
  },
  "a plain abort while a batch is astray": {
    seed: 84,
    switchOn: (mock) =>
      mock.method(
        KafkaEpochs.prototype,
        "abortByFencing",
        function (this: KafkaEpochs, _: unknown, signal: AbortSignal) {
          return this.abort(signal);
        },
      ),
  },
  "a reader that takes aborted positions": {
    seed: 7,
    switchOn(mock) {
      const { read } = FETCH;
      mock.method(FETCH, "read", (...args: Parameters<typeof read>) => ({ ...read(...args), aborted: [] }));
    },
  },
  "a reader that ends at the last stable offset": {
    seed: 1,
    switchOn(mock) {
      const { write } = LIST_OFFSETS;
      mock.method(LIST_OFFSETS, "write", (...[writer, ...rest]: Parameters<typeof write>) => {
        const int8 = writer.int8.bind(writer);
        // The one byte of this request is its isolation level.
        write(Object.assign(writer, { int8: () => int8(1) }), ...rest);
      });
    },
  },
  "a task whose lines are committed after its end": {
    seed: 1,
    switchOn: (mock) => mock.method(Committer.prototype, "letGo", () => undefined),
  },
  "a stuck topic that stays in every transaction": {
    seed: 1,
    switchOn: (mock) => mock.getter(TopicParcels.prototype, "trialAtMs", () => undefined),
  },
};

function misjudge(mock: Mock, truth: "committed" | "aborted", verdict: "committed" | "aborted"): void {
  const { recover } = Epochs.prototype;
  mock.method(
    Epochs.prototype,
    "recover",
    async function (this: Epochs, ...args: Parameters<typeof recover>) {
      const found = await recover.apply(this, args);
      return found.kind === truth ? { kind: verdict } : found;
    },
  );
}
