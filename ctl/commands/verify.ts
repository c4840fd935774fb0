import type { Command } from "commander";
import { addFlagRules } from "../../base/flag-rules.ts";
import { printable } from "../../base/text/printable.ts";
import { durationOption } from "../cli/flags.ts";
import { addDetails } from "../cli/help.ts";
import type { Session } from "../cli/session.ts";
import { withRetries } from "../fleet/context.ts";
import { gapJson, gapLines } from "../fleet/gap-format.ts";
import { agentQueries } from "../fleet/queries/ask-agent.ts";
import { addTargetOptions, readTargets, selectionOf, type TargetFlags } from "../fleet/queries/targets.ts";
import { rangeText } from "../fleet/queries/time-range.ts";
import { rateOption } from "../fleet/replay/rate-option.ts";
import { fleetVerb, type Run } from "../fleet/verb.ts";
import { awaitBacklogs } from "../fleet/verify/backlogs.ts";
import { type DrainState, waitUntilDrained } from "../fleet/verify/drained.ts";
import type { KafkaFlags } from "../fleet/verify/open-topics.ts";
import { repair } from "../fleet/verify/repair.ts";
import { fileVerdict, hostVerdict, type Verdict, worstVerdict } from "../fleet/verify/report.ts";
import { reportText } from "../fleet/verify/report-text.ts";
import { type Verification, verify } from "../fleet/verify/verify.ts";

const TIMEOUT_DEFAULT_MS = 60_000;
/** An agent takes up to 6 s to respond. */
const DRAINED_RESPONSE_MS = 10_000;
const EXIT_CODES: Readonly<Record<Verdict | DrainState["result"], number>> = {
  complete: 0,
  expired: 0,
  drained: 0,
  missing: 1,
  lost: 1,
  pending: 1,
  unknown: 3,
};

interface Flags extends TargetFlags, KafkaFlags {
  readonly repair: boolean;
  readonly allowDuplicates: boolean;
  readonly rate?: number;
  readonly drained: boolean;
  readonly files: boolean;
  readonly timeout?: number;
}

const DETAILS = [
  "The range is when the agents read the lines, rounded outward by up to a minute. The Kafka login needs Read, Describe and DescribeConfigs on the topics. No consumer group is used. The command fails if a partition returns nothing for 90 s, as behind an open transaction.",
  "The result is unknown for an offline host, an entry without headers, records that compaction may have removed or that went to another destination, and a range that the agent's delivery log no longer covers. The time before a data directory was lost is not verified. `--group` selects the present members, and the offline ones that `logctl watermark` waits for.",
  "`--repair` repeats for up to an hour while it makes progress, and doesn't start during another repair of the same host. It doesn't remove dead letters. It can't send rejected records if the topic is compacted, if the entry's rules now make other records, or if retention has deleted records of the same minute.",
  "`--drained` fails for a backlog that no entry selects any more, until that gap is acknowledged. It lists the other gaps of the last 24 hours without failing.",
];

/** `verify`: compares Kafka with what the agents have delivered. */
export function addVerify(program: Command, session: Session): void {
  const command = program
    .command("verify")
    .description("Check that Kafka has every line that the agents delivered in a time range");
  addDetails(command, DETAILS);
  addTargetOptions(command)
    .option("--brokers <addresses>", "comma-separated Kafka brokers to read from")
    .option(
      "--kafka-config <file>",
      "agent config whose sink has the brokers, TLS and SASL settings to read with",
    )
    .option("--files", "show a row and the byte ranges for each file", false)
    .option("--repair", "send the missing and rejected records again, wait for them, and verify again", false)
    .option(
      "--allow-duplicates",
      "with --repair: also send inexact ranges of exactly-once entries or rejected records, or to topics that may be intact",
      false,
    )
    .option(
      "--rate <bytes>",
      "with --repair: bytes per second for all hosts together, such as 20MB",
      rateOption,
    )
    .option(
      "--drained",
      "only check that the hosts have no unacknowledged lines, without reading Kafka",
      false,
    )
    .option(
      "--timeout <duration>",
      "how long to wait for an agent's response, and for the lines that are still on its disk (default: 1m0s)",
      durationOption,
    )
    .action(() => {
      const flags = command.opts<Flags>();
      return fleetVerb(session, flags, flags.drained ? drained : verifyRange);
    });
  addFlagRules(
    command,
    {
      flags: ["--since", "--until", "--path", "--sink", "--brokers", "--kafka-config", "--files", "--repair"],
      without: "--drained",
    },
    { flags: ["--rate", "--allow-duplicates"], requires: "--repair" },
  );
}

async function verifyRange(run: Run, flags: Flags): Promise<void> {
  const { session, context, io } = run;
  const selection = selectionOf(flags, context.clock.wallMs());
  const { openTopics } = await import("../fleet/verify/open-topics.ts");
  using topics = await openTopics(flags, session);
  const timeoutMs = flags.timeout ?? TIMEOUT_DEFAULT_MS;
  const ask = agentQueries(withRetries(context), timeoutMs);
  const waitsUntilMs = context.clock.monotonicMs() + timeoutMs;
  const check = async () => {
    const { targets, mayBeMember } = await readTargets({ ...context, listsAwaited: true }, flags);
    const deps = { ask, topics, mayBeMember, nowMs: context.clock.wallMs };
    const waitMs = waitsUntilMs - context.clock.monotonicMs();
    const withBacklog = await awaitBacklogs(withRetries(context), targets, { selection, waitMs });
    const verification = await verify(targets, selection, deps);
    return { ...verification, hosts: verification.hosts.map(withBacklog), targets };
  };
  const show = (verification: Verification) =>
    io.out(reportText(verification, { byFile: flags.files, isRepairing: flags.repair }));
  const isJson = session.formatName === "json";
  if (!isJson) io.out(`Verifying what was read from ${rangeText(selection)}\n`);
  const { rate: bytesPerSecond, allowDuplicates: allowsDuplicates } = flags;
  const { verification, rounds, duplicates, withheld } = flags.repair
    ? await repair(context, { selection, bytesPerSecond, allowsDuplicates, check, onMissing: show, io })
    : { verification: await check(), rounds: [], duplicates: 0, withheld: [] };
  const { hosts, recordsRead } = verification;
  const result = worstVerdict(hosts.map(hostVerdict));
  session.exitCode = EXIT_CODES[result];
  if (!isJson) return show(verification);
  const withResults = hosts.map((host) => {
    const files = host.files.map((file) => ({ ...file, result: fileVerdict(file) }));
    return { ...host, result: hostVerdict(host), files, gaps: (host.gaps ?? []).map(gapJson) };
  });
  const [since, until] = [selection.sinceMs, selection.untilMs].map((ms) => new Date(ms));
  const found = { result, since, until, recordsRead, topics: verification.topics, hosts: withResults };
  const repaired = { repair: rounds.at(-1) ?? null, repairs: { rounds, duplicates, withheld } };
  session.io.out(`${JSON.stringify({ ...found, ...repaired })}\n`);
}

async function drained({ session, context }: Run, flags: Flags): Promise<void> {
  const waitMs = flags.timeout ?? TIMEOUT_DEFAULT_MS;
  const hosts = await waitUntilDrained(context, {
    flags,
    waitMs,
    ask: agentQueries(withRetries(context), Math.max(waitMs, DRAINED_RESPONSE_MS)),
  });
  const result =
    (["pending", "unknown"] as const).find((one) => hosts.some((host) => host.result === one)) ?? "drained";
  session.exitCode = EXIT_CODES[result];
  const json = { result, hosts: hosts.map((host) => ({ ...host, gaps: host.gaps?.map(gapJson) })) };
  if (session.formatName === "json") return session.io.out(`${JSON.stringify(json)}\n`);
  const words = { drained: "drained", pending: "not drained", unknown: "unknown" };
  const lines = hosts.flatMap((host) => [
    `${host.agent}: ${words[host.result]}`,
    ...host.reasons.map((reason) => `  ${reason}`),
    ...(host.gaps ?? []).flatMap(gapLines),
    ...(host.withheldLines
      ? [
          `  note: its files have withheld lines (${host.withheldLines}). To keep them, run logctl replay --withheld, unless you have already`,
        ]
      : []),
  ]);
  session.io.out(lines.map((line) => `${printable(line)}\n`).join(""));
  if (result === "drained")
    session.io.err(
      "To retire a host, stop its agent, and then run logctl watermark --dismiss --host AGENT\n",
    );
}
