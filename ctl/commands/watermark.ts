import { type Command, InvalidArgumentError } from "commander";
import { addFlagRules } from "../../base/flag-rules.ts";
import { qualifiedTopic, splitQualifiedTopic } from "../../conf/collect/sink-names.ts";
import { expectedOfTopic } from "../../conf/collect/topic.ts";
import { REASON_CHARACTERS_MAX } from "../../conf/fleet/watermark.ts";
import { addPrefixOption, durationOption } from "../cli/flags.ts";
import { addDetails } from "../cli/help.ts";
import type { Session } from "../cli/session.ts";
import { UsageError } from "../errors.ts";
import { namesOption, type TargetFlags } from "../fleet/queries/targets.ts";
import { rangeEndingAt } from "../fleet/queries/time-range.ts";
import { fleetVerb, type Run } from "../fleet/verb.ts";
import { acknowledgeGaps } from "../fleet/watermark/acknowledge.ts";
import { awaitWatermark } from "../fleet/watermark/await-watermark.ts";
import { dismissHosts } from "../fleet/watermark/dismiss.ts";
import { fleetVerdict } from "../fleet/watermark/evaluate.ts";
import { readKnownHosts } from "../fleet/watermark/known-hosts.ts";
import {
  acknowledgedJson,
  acknowledgedText,
  dismissedJson,
  dismissedText,
  type Result,
  resultOf,
  watermarkJson,
  watermarkText,
} from "../fleet/watermark/report.ts";

/** 1 and 2 mean that the command has failed, as everywhere. */
const EXIT_CODES: Readonly<Record<Result, number>> = { complete: 0, unknown: 3, late: 4, lost: 5 };

interface Flags extends Pick<TargetFlags, "prefix" | "group" | "host" | "since" | "until"> {
  readonly topic?: string;
  readonly wait?: number;
  readonly acceptPossible: boolean;
  readonly acknowledge?: string;
  readonly dismiss: boolean;
}

const DETAILS = [
  "A watermark stands still while a file is unreadable, the config is rejected, or the agent is stopped. It covers only the configured entries, and a new entry with older lines moves it back. After a final stop or `run --once`, the host is not awaited until its agent connects again. `--group` selects the present members: to include a host that has left the group, use only `--topic`.",
  "Each loss or rejection makes a gap, from the entry's watermark until the agent noticed it. The result is lost if an open gap overlaps the range. An agent of 0.5.0 doesn't say which losses are only possible, so its gaps count as certain.",
  `\`--acknowledge\` takes each open gap that overlaps the range as a whole, and without \`--since\` and \`--until\` it takes the gaps of any time. The reason has at most ${REASON_CHARACTERS_MAX} characters. It needs write permission on each \`<agent-id>/collect_config.acknowledged\`, and exits with 3 if a host may still have an open gap.`,
  "An offline host owes all lines of an entry that it has never run, for earlier hours too. For an agent of 0.5.0, that is noticed only if the topic is new as well.",
  "`--dismiss` keeps a host's gaps, and records what it still owes as an acknowledged possible loss. With `--group` it keeps waiting for a host that has crashed or owes lines, and exits with 4: name that host with `--host`. An agent of 0.5.0 doesn't record how it stopped, so its host is always dismissed.",
  "Watermarks use each host's clock. The command reports a difference of over 5 s, and waits for both clocks, but can't check an offline host's. It needs read permission on the prefix, and write permission on each `<agent-id>/questions/`.",
];

/** `watermark [options]` */
export function addWatermark(program: Command, session: Session): void {
  const command = addPrefixOption(program.command("watermark"))
    .description("Check that every host has shipped what was written before a time, without reading Kafka")
    .option("--topic <name>", "only this topic, or SINK/TOPIC for a further sink (default: all)", topicOption)
    .option("--group <names>", "select the hosts of these groups (default: all hosts)", namesOption)
    .option("--host <agent-ids>", "select these hosts, besides those of --group", namesOption)
    .option(
      "--until <time>",
      "the time to pass: a local time such as 10:00, RFC 3339, or an age such as 5m (default: now)",
    )
    .option(
      "--since <time>",
      "ignore the losses of lines from before this time (default: an hour before --until)",
    )
    .option(
      "--wait <duration>",
      "how long to wait for hosts that are late or unknown (default: 0s)",
      durationOption,
    )
    .option("--accept-possible", "pass if all losses are only possible ones", false)
    .option("--acknowledge <reason>", "accept the selected losses, and record who did so, when and why")
    .option(
      "--dismiss",
      "stop waiting for the selected hosts that are offline, and show what they owe",
      false,
    )
    .addHelpText("after", "\nExit codes: 0 complete, 3 unknown, 4 late, 5 lost; 1 or 2 if the command failed")
    .action(() => {
      const flags = command.opts<Flags>();
      if (flags.acknowledge !== undefined) return fleetVerb(session, flags, acknowledge);
      return fleetVerb(session, flags, flags.dismiss ? dismiss : check);
    });
  addDetails(command, DETAILS);
  addFlagRules(command, {
    flags: ["--topic", "--since", "--until", "--wait", "--accept-possible", "--acknowledge"],
    without: "--dismiss",
  });
  addFlagRules(command, { flags: ["--wait", "--accept-possible"], without: "--acknowledge" });
}

async function check({ session, context }: Run, flags: Flags): Promise<void> {
  const { topic, wait: waitMs = 0 } = flags;
  const range = { topic, ...rangeEndingAt(flags, context.clock.wallMs()) };
  const hosts = await awaitWatermark(context, {
    range,
    waitMs,
    waitsFor: ["late", "unknown"],
    readHosts: () => readKnownHosts(context, flags),
  });
  const view = { ...range, acceptsPossible: flags.acceptPossible };
  session.exitCode = EXIT_CODES[resultOf(fleetVerdict(hosts), view)];
  session.io.out(
    session.formatName === "json"
      ? `${JSON.stringify(watermarkJson(hosts, view))}\n`
      : watermarkText(hosts, view),
  );
}

async function acknowledge({ session, context }: Run, flags: Flags): Promise<void> {
  const { topic, group, host, since, until, acknowledge: reason = "" } = flags;
  if ((topic ?? group ?? host ?? since ?? until) === undefined)
    throw new UsageError(
      "select losses with --host, --group, --topic, --since or --until, or use --group all",
    );
  const nowMs = context.clock.wallMs();
  const times = (since ?? until) === undefined ? { sinceMs: 0, untilMs: nowMs } : rangeEndingAt(flags, nowMs);
  const hosts = await acknowledgeGaps(context, { ...flags, range: { topic, ...times }, reason });
  if (hosts.some(({ failure }) => failure !== undefined)) session.exitCode = EXIT_CODES.unknown;
  session.io.out(
    session.formatName === "json" ? `${JSON.stringify(acknowledgedJson(hosts))}\n` : acknowledgedText(hosts),
  );
}

async function dismiss({ session, context }: Run, flags: Flags): Promise<void> {
  if (flags.group === undefined && flags.host === undefined)
    throw new UsageError("select hosts with --group or --host, or use --group all");
  const hosts = await dismissHosts(context, await readKnownHosts(context, flags), flags.host ?? []);
  if (hosts.some(({ result }) => result !== "dismissed")) session.exitCode = EXIT_CODES.late;
  session.io.out(
    session.formatName === "json" ? `${JSON.stringify(dismissedJson(hosts))}\n` : dismissedText(hosts),
  );
}

function topicOption(text: string, earlier: string | undefined): string {
  const expected = earlier === undefined ? expectedOfTopic(splitQualifiedTopic(text).topic) : "one topic";
  if (expected !== undefined) throw new InvalidArgumentError(`expected ${expected}`);
  return qualifiedTopic(splitQualifiedTopic(text));
}
