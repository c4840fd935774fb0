/** Checks each entry's input, and determines what the list needs from Kafka and from the machine. */

import { counted } from "../../../base/text/format.ts";
import type { Entry } from "../../../conf/collect/entry.ts";
import { isOfKind } from "../../../conf/collect/entry.ts";
import { variablesIn } from "../../../conf/collect/variables.ts";
import { type Finding, failed, skipped, warning } from "../../diagnostics/checks/finding.ts";
import { checkFiles } from "../../inputs/file/commands/doctor-checks.ts";
import { collectFileFacts, type FileProbe } from "../../inputs/file/commands/doctor-facts.ts";
import { compileAllowList } from "../../inputs/file/disk/allow-list.ts";
import { MountTable } from "../../inputs/file/disk/mount-table.ts";
import { checkJournal } from "../../inputs/journal/commands/doctor-checks.ts";
import { collectJournalFacts } from "../../inputs/journal/commands/doctor-facts.ts";
import { checkSyslog } from "../../inputs/syslog/commands/doctor-checks.ts";
import { buffersGrowth, collectSyslogFacts } from "../../inputs/syslog/commands/doctor-facts.ts";
import { WrittenFiles } from "../../runtime/own-files/written-files.ts";
import type { TopicNeeds } from "./checks/topics.ts";
import { type CheckContext, deadline, WITHOUT_PERMISSIONS } from "./examination.ts";

export interface Sources {
  readonly topics: readonly TopicNeeds[];
  /** Topics with a variable for which no file provides a value. */
  readonly unknownTopics: readonly string[];
  /** Undefined if some entries were not checked. */
  readonly needs: { readonly files: number; readonly folders: number } | undefined;
  readonly buffersBytes: number;
}

interface EntryResult {
  readonly findings: readonly Finding[];
  readonly topics?: readonly string[];
  readonly folders?: readonly string[];
}

/** Returns undefined if there is no list. */
export async function examineSources(
  entries: readonly Entry[] | undefined,
  ctx: CheckContext,
): Promise<Sources | undefined> {
  const { config, target, timeoutMs, report } = ctx;
  if (entries === undefined) {
    report("sources", [skipped("there is no list")]);
    return undefined;
  }
  const limits = {
    allow: compileAllowList(config.allow),
    mounts: new MountTable({ allowsNetwork: config.networkMounts }),
    own: WrittenFiles.open(config, { isAgent: false }),
  };
  const probe = { ...deadline(timeoutMs), limits, seen: new Set<string>() };
  const results: EntryResult[] = [];
  try {
    for (const entry of target.hasPermissions ? entries : [])
      results.push(await examineEntry(entry, probe, ctx));
  } catch (error) {
    if (!probe.signal.aborted) throw error;
  }
  const left = entries.length - results.length;
  const late = failed(`time was up before ${counted(left, "entry", "entries")}`, {
    advice: "Run the doctor with a longer --timeout.",
  });
  const rest = left === 0 ? [] : [target.hasPermissions ? late : skipped(WITHOUT_PERMISSIONS)];
  const empty = warning("the list has no entry that is on, so nothing is shipped", {
    advice: "Put an entry into the list, or leave it if it is meant so.",
  });
  report(
    "sources",
    entries.length === 0 ? [empty] : [...results.flatMap(({ findings }) => findings), ...rest],
  );
  const folders = new Set(results.flatMap((one) => one.folders ?? []));
  return {
    ...topicsOf(entries, results),
    needs: left === 0 ? { files: probe.seen.size, folders: folders.size } : undefined,
    buffersBytes: buffersGrowth(entries, config.dataDir),
  };
}

async function examineEntry(
  entry: Entry,
  probe: FileProbe,
  { target, config }: CheckContext,
): Promise<EntryResult> {
  probe.signal.throwIfAborted();
  if (isOfKind(entry, "journal"))
    return { findings: checkJournal(await collectJournalFacts(entry, probe), target) };
  if (isOfKind(entry, "syslog")) {
    const { cert, key } = config.syslog.tls;
    const hasCertificate = cert !== undefined && key !== undefined;
    return { findings: checkSyslog(await collectSyslogFacts(entry, probe), { target, hasCertificate }) };
  }
  const facts = await collectFileFacts(entry, probe);
  return { findings: checkFiles(facts, target), topics: facts.topics, folders: facts.folders };
}

function topicsOf(
  entries: readonly Entry[],
  results: readonly EntryResult[],
): Pick<Sources, "topics" | "unknownTopics"> {
  const topics = new Map<string, TopicNeeds>();
  const unknown = new Set<string>();
  for (const [at, { topic, key }] of entries.entries()) {
    const names = variablesIn(topic).length === 0 ? [topic] : (results[at]?.topics ?? []);
    if (names.length === 0) unknown.add(topic);
    for (const name of names)
      topics.set(name, {
        name,
        hasLinesWithoutKey: key === "none" || topics.get(name)?.hasLinesWithoutKey === true,
      });
  }
  return { topics: [...topics.values()], unknownTopics: [...unknown] };
}
