import { counted, someOf } from "../../../base/text/format.ts";
import type { AgentConfig } from "../../../conf/agent/config.ts";
import { type Finding, failed, orOk, skipped, warning } from "./finding.ts";
import { kafkaTool } from "./fixes.ts";

interface PartitionFacts {
  readonly index: number;
  readonly leader: "reachable" | "unreachable" | "none";
  readonly replicas: number;
  readonly inSync: number;
}

/** What the entries require of a topic. */
export interface TopicNeeds {
  readonly name: string;
  readonly hasLinesWithoutKey: boolean;
  /** True for the positions topic, which needs only the last record of each key. */
  readonly wantsCompaction?: boolean;
}

export interface TopicFacts extends TopicNeeds {
  /** Kafka's error name, or undefined if the topic exists. */
  readonly error: string | undefined;
  readonly partitions: readonly PartitionFacts[];
  /** Undefined if the broker doesn't report authorized operations (KIP-430, Kafka 2.3). */
  readonly mayWrite: boolean | undefined;
  /** Known when `mayWrite` is. */
  readonly mayRead?: boolean | undefined;
  /** Topic configs. Empty if the principal may not describe them. */
  readonly settings: Readonly<Record<string, string>>;
}

interface Context {
  readonly sink: AgentConfig["sink"];
  /** The agent's principal in Kafka ACLs, such as "User:web1". */
  readonly principal: string;
}

export const TOPIC_SETTINGS = ["min.insync.replicas", "cleanup.policy"] as const;

export function checkTopic(topic: TopicFacts, context: Context): readonly Finding[] {
  const { name, error, partitions, mayWrite } = topic;
  const { sink, principal } = context;
  const grant = {
    commands: [
      kafkaTool(
        sink,
        "acls",
        "--add",
        `--allow-principal=${principal}`,
        "--operation=Write",
        `--topic=${name}`,
      ),
    ],
  };
  if (error === "UNKNOWN_TOPIC_OR_PARTITION") return [checkMissing(name, sink)];
  // Kafka doesn't reveal to an unauthorized principal whether a topic exists.
  if (error === "TOPIC_AUTHORIZATION_FAILED")
    return [failed(`${name}: ${principal} has no permissions on the topic`, grant)];
  if (error !== undefined)
    return [failed(`${name}: the broker returned ${error}`, { commands: [describe(name, sink)] })];
  const problems = [
    ...(mayWrite === false
      ? [failed(`${name}: ${principal} lacks Write permission on the topic`, grant)]
      : []),
    ...checkPartitions(topic, sink),
    ...checkCompaction(topic, sink),
  ];
  const replicas = Math.min(...partitions.map((partition) => partition.replicas));
  const shape = `${counted(partitions.length, "partition")} with a leader, ${counted(replicas, "replica")}`;
  if (mayWrite !== undefined) return orOk(problems, `${name}: ${shape}, writable`);
  return [
    ...orOk(problems, `${name}: ${shape}`),
    skipped(`Write permission on ${name}, because this broker does not report permissions`),
  ];
}

function checkCompaction(topic: TopicFacts, sink: AgentConfig["sink"]): readonly Finding[] {
  const { name, settings, hasLinesWithoutKey, wantsCompaction } = topic;
  if (wantsCompaction || !settings["cleanup.policy"]?.includes("compact")) return [];
  const fix = {
    advice:
      "To keep every line, ship to another topic. Or, if this topic's old records can be deleted by age:",
    commands: [setting(name, { sink, value: "cleanup.policy=delete" })],
  };
  return hasLinesWithoutKey
    ? [failed(`${name}: the topic is compacted, so it rejects records without a key`, fix)]
    : [warning(`${name}: the topic is compacted, so Kafka keeps only the last line of each key`, fix)];
}

function checkMissing(name: string, sink: AgentConfig["sink"]): Finding {
  if (sink.createTopics) return skipped(`${name} does not exist yet; the agent will try to create it`);
  return failed(`${name}: the topic does not exist, and sink.createTopics is false`, {
    advice: "Fix the topic name in the collect config, or create the topic:",
    commands: [kafkaTool(sink, "topics", "--create", `--topic=${name}`)],
  });
}

function checkPartitions(
  { name, partitions, settings }: TopicFacts,
  sink: AgentConfig["sink"],
): readonly Finding[] {
  const least = Number(settings["min.insync.replicas"] ?? 1);
  const led = partitions.filter(({ leader }) => leader !== "none");
  const start = {
    advice: "Start the brokers that are offline. To see which ones:",
    commands: [describe(name, sink)],
  };
  const about = (found: readonly PartitionFacts[], finding: (which: string) => Finding) => {
    const numbers = found
      .map(({ index }) => index)
      .sort((a, b) => a - b)
      .map(String);
    return found.length === 0
      ? []
      : [finding(`partition${found.length === 1 ? "" : "s"} ${someOf(numbers)}`)];
  };
  const isShort = ({ inSync, replicas }: PartitionFacts) => inSync < Math.min(least, replicas);
  const fewest = Math.min(...partitions.map(({ replicas }) => replicas));
  return [
    ...about(
      partitions.filter(({ leader }) => leader === "none"),
      (which) => failed(`${name}: no leader for ${which}`, start),
    ),
    ...about(
      led.filter(({ leader }) => leader === "unreachable"),
      (which) =>
        failed(`${name}: the leader of ${which} is unreachable`, {
          advice: "Fix the connection to that broker first (see the sink check above).",
        }),
    ),
    ...about(led.filter(isShort), (which) =>
      failed(`${name}: fewer in-sync replicas than min.insync.replicas (${least}) for ${which}`, start),
    ),
    ...about(
      led.filter((one) => !isShort(one) && one.inSync < one.replicas),
      (which) => warning(`${name}: a replica of ${which} is out of sync`, start),
    ),
    ...about(
      led.filter(({ replicas }) => replicas < least),
      () =>
        warning(
          `${name}: min.insync.replicas is ${least}, but the topic has only ${counted(fewest, "replica")}, so older brokers reject every record`,
          {
            commands: [setting(name, { sink, value: `min.insync.replicas=${fewest}` })],
          },
        ),
    ),
  ];
}

function describe(name: string, sink: AgentConfig["sink"]): string {
  return kafkaTool(sink, "topics", "--describe", `--topic=${name}`);
}

function setting(name: string, { sink, value }: { sink: AgentConfig["sink"]; value: string }): string {
  return kafkaTool(
    sink,
    "configs",
    "--alter",
    "--entity-type=topics",
    `--entity-name=${name}`,
    `--add-config=${value}`,
  );
}
