import { setMaxListeners } from "node:events";
import type { Clock } from "../../../../base/async/clock.ts";
import { sleepUnlessAborted } from "../../../../base/async/clock.ts";
import { invariant } from "../../../../base/invariant.ts";
import { DeliveryError } from "../../destination.ts";
import type { KafkaConnection } from "../connection/connection.ts";
import { connectionError } from "../kafka-errors.ts";
import type { Broker } from "./broker.ts";

/** If a broker has not responded by then, the request also goes to the next one. */
const ASK_NEXT_MS = 500;
/** Limit on the per-broker reasons in one error message. */
const REASONS_MAX = 4;

export type Question<Answer> = (connection: KafkaConnection, broker: Broker) => Promise<Answer>;

interface Failure {
  readonly error: DeliveryError;
  /** The broker responded with an error, as opposed to a connection failure. */
  readonly isRefusal: boolean;
}

/**
 * A hedged request: tries the brokers in order and takes the first success. Rejects with DeliveryError. `name` is the
 * cluster's name in messages.
 */
export async function askAny<Answer>(
  brokers: readonly Broker[],
  question: Question<Answer>,
  { clock, name }: { readonly clock: Clock; readonly name: string },
): Promise<Answer> {
  const result = Promise.withResolvers<Answer>();
  const over = new AbortController();
  setMaxListeners(brokers.length, over.signal);
  const failures: Failure[] = [];
  const ask = async (broker: Broker) => {
    const outcome = await askOne(broker, question);
    if ("answer" in outcome) result.resolve(outcome.answer);
    // Every other broker would reject it too.
    else if (outcome.isRefusal && outcome.error.remedy === "wait") result.reject(outcome.error);
    else if (failures.push(outcome) === brokers.length) result.reject(summary(failures, name));
    else return;
    over.abort();
  };
  const askInTurn = async () => {
    for (const broker of brokers) {
      await Promise.race([ask(broker), sleepUnlessAborted(clock, ASK_NEXT_MS, over)]);
      if (over.signal.aborted) return;
      broker.doubt();
    }
  };
  const [answer] = await Promise.all([result.promise, askInTurn()]);
  return answer;
}

async function askOne<Answer>(
  broker: Broker,
  question: Question<Answer>,
): Promise<{ answer: Answer } | Failure> {
  let connection: KafkaConnection | undefined;
  try {
    connection = await broker.connection();
    return { answer: await question(connection, broker) };
  } catch (error) {
    broker.doubt();
    broker.renew();
    if (error instanceof DeliveryError) return { error, isRefusal: connection?.isOpen === true };
    return { error: connectionError(`${broker.name} gave no answer`, error), isRefusal: false };
  }
}

/** Combines the errors. Those that need an operator come first. */
function summary(failures: readonly Failure[], name: string): DeliveryError {
  const errors = failures
    .map(({ error }) => error)
    .sort((a, b) => Number(b.remedy === "wait") - Number(a.remedy === "wait"));
  const [first] = errors;
  invariant(first !== undefined, "a broker was asked");
  if (errors.length === 1) return first;
  const what = failures.some(({ isRefusal }) => isRefusal)
    ? "No answer that helps from any Kafka broker"
    : "Cannot reach any Kafka broker";
  const why = [...new Set(errors.map(({ message }) => message))].slice(0, REASONS_MAX).join("; ");
  return new DeliveryError(first.code, `${what} of ${name}: ${why}`, {
    remedy: first.remedy === "wait" ? "wait" : "again",
    isTopicStale: true,
    problemCode: first.problemCode,
  });
}
