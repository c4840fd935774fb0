import { join } from "node:path";
import { RELATED_KINDS } from "../../../conf/collect/metadata-fields.ts";
import { command } from "../../doctor/checks/format.ts";
import { countOf } from "./report.ts";
import { NO_BROKER } from "./target/kafka.ts";
import { AGENT_FILE, COLLECT_FILE, type Conversion, type Plan } from "./target/plan.ts";

/** What the operator does after the import, in order. */
export function nextSteps(result: {
  readonly shipper: string;
  readonly conversion: Conversion;
  readonly plan: Plan;
  readonly out: string;
}): string[] {
  const { shipper, conversion, plan, out } = result;
  const agentFile = join(out, AGENT_FILE);
  const logagent = (...args: readonly string[]) => command("logagent", ...args, "--config", agentFile);
  const steps: string[] = [];
  if (plan.lacksBrokers)
    steps.push(
      `Replace ${NO_BROKER} in ${agentFile} with your brokers. Until then, that sink ships nothing.`,
    );
  if (countOf(conversion.options, "unsupported") > 0)
    steps.push(
      `The written config leaves out the unsupported options. Add what you need of them to ${join(out, COLLECT_FILE)}.`,
    );
  for (const name of plan.passwordFiles)
    steps.push(`Write the Kafka password to ${join(out, name)}, readable only by the agent.`);
  const watches = conversion.drafts.flatMap(({ settings }) => settings.kubernetes ?? []);
  const kinds = ["pod", ...RELATED_KINDS.filter((kind) => watches.some((one) => one[`${kind}Metadata`]))];
  if (watches.length > 0)
    steps.push(
      `On Kubernetes, let the agent's service account list and watch ${kinds.map((kind) => `${kind}s`).join(", ")}.`,
    );
  steps.push(logagent("check"));
  if (conversion.states.length === 0)
    return [
      ...steps,
      logagent("run"),
      `Stop ${shipper} only after the agent has started. There are no positions to take over, so the other order can lose lines.`,
    ];
  // A take-over needs both shippers stopped, so these entries would skip what is written in between.
  if (plan.startingAtEnd.length > 0)
    steps.push(
      `Remove "from": "end" from the entries for ${plan.startingAtEnd.join(", ")}, which have no positions to take over. They then repeat old lines instead of losing new ones.`,
    );
  return [
    ...steps,
    `Stop ${shipper} as docs/guides/import.md#stop-the-old-shipper describes, because a plain stop can lose lines. Before that, try the next command with --dry-run.`,
    // One command must get all states, or it would start the other states' files at the wrong offsets.
    logagent("take-over", shipper, ...conversion.states, ...(conversion.takeOverFlags ?? [])),
    logagent("run"),
  ];
}
