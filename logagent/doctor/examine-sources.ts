/** Checks each entry's input, and determines what the list needs from Kafka and from the machine. */

import { counted } from "../../base/text/format.ts";
import { hasSyslogCertificate } from "../../conf/agent/config.ts";
import { type Entry, isFileEntry, isOfKind } from "../../conf/collect/entry.ts";
import { readsVolumes } from "../../conf/collect/pod-volumes.ts";
import { variablesIn } from "../../conf/collect/variables.ts";
import { MountTable } from "../files/mounts.ts";
import { compileAllowList } from "../files/open.ts";
import { WrittenFiles } from "../runtime/own-files/written-files.ts";
import { checkFiles } from "./checks/files.ts";
import { type Finding, failed, skipped, warning } from "./checks/finding.ts";
import { checkJournal } from "./checks/journal.ts";
import type { EntryMode } from "./checks/limits.ts";
import { checkSyslog } from "./checks/syslog.ts";
import type { TopicNeeds } from "./checks/topics.ts";
import { type CheckContext, deadline, type EntryProbe, WITHOUT_PERMISSIONS } from "./examination.ts";
import { readCheckpoints } from "./facts/checkpoints.ts";
import { collectFileFacts } from "./facts/files.ts";
import { collectJournalFacts } from "./facts/journal.ts";
import { bufferGrowth, collectSyslogFacts } from "./facts/syslog.ts";

export interface Sources {
  readonly topics: readonly TopicNeeds[];
  /** Topics with a variable for which no file provides a value. */
  readonly unknownTopics: readonly string[];
  /** Undefined if some entries were not checked. */
  readonly needs: { readonly files: number; readonly folders: number } | undefined;
  readonly modes: readonly EntryMode[];
  readonly buffersBytes: number;
}

interface Diagnosis {
  readonly findings: readonly Finding[];
  /** The resolved topics, if they depend on what the input finds. */
  readonly topics?: readonly string[];
  /** The folders that the agent would watch with inotify. */
  readonly folders?: readonly string[];
  readonly mode?: EntryMode;
}

/** Returns undefined if there is no list. */
export async function examineSources(
  entries: readonly Entry[] | undefined,
  ctx: CheckContext,
): Promise<Sources | undefined> {
  const { config, target, timeoutMs, report } = ctx;
  if (entries === undefined) {
    report("sources", [skipped("no collect config is available")]);
    return undefined;
  }
  const limits = {
    allow: compileAllowList(config.allow, config.kubernetes.kubeletDir),
    mounts: new MountTable({ allowsNetwork: config.networkMounts }),
    own: WrittenFiles.open(config, { isAgent: false }),
  };
  const checkpoints = await readCheckpoints(config.dataDir);
  const probe = { ...deadline(timeoutMs), config, target, limits, checkpoints, seen: new Set<string>() };
  const results: Diagnosis[] = [];
  try {
    for (const entry of target.hasPermissions ? entries : []) {
      probe.signal.throwIfAborted();
      results.push(await examineEntry(entry, probe));
    }
  } catch (error) {
    if (!probe.signal.aborted) throw error;
  }
  const left = entries.length - results.length;
  const late = failed(`timed out with ${counted(left, "entry", "entries")} left to check`, {
    advice: "Run logagent doctor with a longer --timeout.",
  });
  const rest = left === 0 ? [] : [target.hasPermissions ? late : skipped(WITHOUT_PERMISSIONS)];
  const empty = warning("the collect config has no enabled entries, so nothing is shipped", {
    advice: "Add an entry to the collect config, or ignore this warning if it is intentional.",
  });
  report(
    "sources",
    entries.length === 0 ? [empty] : [...results.flatMap(({ findings }) => findings), ...rest],
  );
  const folders = new Set(results.flatMap((one) => one.folders ?? []));
  const growthOf = (entry: Entry) => (isOfKind(entry, "syslog") ? bufferGrowth(entry, config.dataDir) : 0);
  return {
    ...topicsOf(entries, results),
    needs: left === 0 ? { files: probe.seen.size, folders: folders.size } : undefined,
    modes: results.flatMap(({ mode }) => mode ?? []),
    buffersBytes: entries.reduce((sum, entry) => sum + growthOf(entry), 0),
  };
}

async function examineEntry(entry: Entry, probe: EntryProbe): Promise<Diagnosis> {
  const { target } = probe;
  if (readsVolumes(entry))
    return { findings: [skipped(`${entry.path}: the running agent checks pod volumes; see logctl agents`)] };
  if (isFileEntry(entry)) {
    const facts = await collectFileFacts(entry, probe, probe.checkpoints.get(entry.path));
    return { findings: checkFiles(facts, target), topics: facts.topics, folders: facts.folders, mode: facts };
  }
  if (isOfKind(entry, "journal"))
    return { findings: checkJournal(await collectJournalFacts(entry, probe), target) };
  const facts = await collectSyslogFacts(entry, probe);
  return { findings: checkSyslog(facts, { target, hasCertificate: hasSyslogCertificate(probe.config) }) };
}

function topicsOf(
  entries: readonly Entry[],
  results: readonly Diagnosis[],
): Pick<Sources, "topics" | "unknownTopics"> {
  const topics = new Map<string, TopicNeeds>();
  const unknown = new Set<string>();
  for (const [at, { topic, key, routes = [] }] of entries.entries()) {
    const names = variablesIn(topic).length === 0 ? [topic] : (results[at]?.topics ?? []);
    if (names.length === 0) unknown.add(topic);
    for (const name of [...names, ...routes.map((route) => route.topic)])
      topics.set(name, {
        name,
        hasLinesWithoutKey: key === "none" || topics.get(name)?.hasLinesWithoutKey === true,
      });
  }
  return { topics: [...topics.values()], unknownTopics: [...unknown] };
}
