import type { AgentConfig } from "../../../conf/agent/config.ts";
import { type ErrorInfo, type Finding, failed, ok, skipped } from "./finding.ts";
import { kafkaTool } from "./fixes.ts";
import { checkTopic, type TopicFacts } from "./topics.ts";

export interface TransactionFacts {
  /** The `transactional.id`. */
  readonly id: string;
  /** Undefined if FindCoordinator succeeded. */
  readonly coordinatorFailure: ErrorInfo | undefined;
  /** Only the positions topic. */
  readonly topics: readonly TopicFacts[];
}

interface Context {
  readonly sink: AgentConfig["sink"];
  /** The agent's principal in Kafka ACLs, such as "User:web1". */
  readonly principal: string;
}

/** Checks that exactly-once entries can commit. */
export function checkTransactions(facts: TransactionFacts, context: Context): readonly Finding[] {
  return [
    checkTransactionalId(facts, context),
    ...facts.topics.flatMap((topic) => checkPositions(topic, context)),
  ];
}

function checkTransactionalId(
  { id, coordinatorFailure: failure }: TransactionFacts,
  context: Context,
): Finding {
  if (failure === undefined) return ok(`transactional id ${id}: the coordinator is available`);
  if (failure.code === "TRANSACTIONAL_ID_AUTHORIZATION_FAILED") {
    const commands = [grant(["Write", "Describe"], `--transactional-id=${id}`, context)];
    return failed(`transactional id ${id}: ${context.principal} has no permissions on it`, { commands });
  }
  return failed(`transactional id ${id}: ${failure.message}`, {
    advice:
      'Exactly-once entries are paused until this is fixed. To ship them at least once instead, remove "delivery".',
  });
}

function checkPositions(topic: TopicFacts, context: Context): readonly Finding[] {
  const { name, error, mayWrite, mayRead, settings } = topic;
  const policy = settings["cleanup.policy"];
  if (error === "UNKNOWN_TOPIC_OR_PARTITION")
    return [
      skipped(
        `the positions topic ${name} does not exist yet; the agent creates it, which needs the Create permission`,
      ),
    ];
  const lacksPermission =
    error === undefined && (mayWrite === false || mayRead === false || policy === undefined);
  if (lacksPermission || error === "TOPIC_AUTHORIZATION_FAILED") {
    // Without any permission on the topic, the broker doesn't reveal whether it exists.
    const operations = ["Read", "Write", "DescribeConfigs", ...(lacksPermission ? [] : ["Create"])];
    const commands = [grant(operations, `--topic=${name}`, context)];
    return [
      failed(
        `${name}: ${context.principal} needs these permissions on the positions topic: ${operations.join(", ")}`,
        { commands },
      ),
    ];
  }
  if (policy === undefined || policy.trim() === "compact")
    return checkTopic({ ...topic, wantsCompaction: true }, context);
  const change = [
    "--alter",
    "--entity-type=topics",
    `--entity-name=${name}`,
    "--add-config=cleanup.policy=compact",
  ];
  return [
    failed(`${name}: cleanup.policy is ${policy}, so Kafka would delete positions by age`, {
      advice:
        "Set sink.transactions.positionsTopic to another topic. Or, if this topic contains only positions:",
      commands: [kafkaTool(context.sink, "configs", ...change)],
    }),
  ];
}

function grant(operations: readonly string[], resource: string, { sink, principal }: Context): string {
  const flags = operations.map((operation) => `--operation=${operation}`);
  return kafkaTool(sink, "acls", "--add", `--allow-principal=${principal}`, ...flags, resource);
}
