/** Checks each entry's input, and determines what the list needs from Kafka and from the machine. */

import { counted } from "../../../base/text/format.ts";
import type { Entry } from "../../../conf/collect/entry.ts";
import { variablesIn } from "../../../conf/collect/variables.ts";
import { compileAllowList } from "../../inputs/file/disk/allow-list.ts";
import { MountTable } from "../../inputs/file/disk/mount-table.ts";
import { WrittenFiles } from "../../runtime/own-files/written-files.ts";
import { checkFiles } from "./checks/files.ts";
import { type Finding, failed, skipped, warning } from "./checks/finding.ts";
import { checkJournal, checkSyslog } from "./checks/messages.ts";
import type { TopicNeeds } from "./checks/topics.ts";
import { type Visit, WITHOUT_RIGHTS, within } from "./examination.ts";
import { type FileLook, lookAtFiles } from "./facts/files.ts";
import { buffersGrowth, lookAtJournal, lookAtSyslog } from "./facts/messages.ts";

export interface Sources {
  readonly topics: readonly TopicNeeds[];
  /** Topics with a variable for which no file provides a value. */
  readonly unknownTopics: readonly string[];
  /** Undefined if some entries were not checked. */
  readonly needs: { readonly files: number; readonly folders: number } | undefined;
  readonly buffersBytes: number;
}

interface Looked {
  readonly findings: readonly Finding[];
  readonly topics?: readonly string[];
  readonly folders?: readonly string[];
}

/** Returns undefined if there is no list. */
export async function examineSources(
  entries: readonly Entry[] | undefined,
  visit: Visit,
): Promise<Sources | undefined> {
  const { config, subject, timeoutMs, tell } = visit;
  if (entries === undefined) {
    tell("sources", [skipped("there is no list")]);
    return undefined;
  }
  const limits = {
    allow: compileAllowList(config.allow),
    mounts: new MountTable({ allowsNetwork: config.networkMounts }),
    own: WrittenFiles.open(config, { isAgent: false }),
  };
  const look = { ...within(timeoutMs), limits, seen: new Set<string>() };
  const looked: Looked[] = [];
  try {
    for (const entry of subject.hasRights ? entries : []) looked.push(await examineEntry(entry, look, visit));
  } catch (error) {
    if (!look.signal.aborted) throw error;
  }
  const left = entries.length - looked.length;
  const late = failed(`time was up before ${counted(left, "entry", "entries")}`, {
    advice: "Run the doctor with a longer --timeout.",
  });
  const rest = left === 0 ? [] : [subject.hasRights ? late : skipped(WITHOUT_RIGHTS)];
  const empty = warning("the list has no entry that is on, so nothing is shipped", {
    advice: "Put an entry into the list, or leave it if it is meant so.",
  });
  tell("sources", entries.length === 0 ? [empty] : [...looked.flatMap(({ findings }) => findings), ...rest]);
  const folders = new Set(looked.flatMap((one) => one.folders ?? []));
  return {
    ...topicsOf(entries, looked),
    needs: left === 0 ? { files: look.seen.size, folders: folders.size } : undefined,
    buffersBytes: buffersGrowth(entries, config.dataDir),
  };
}

async function examineEntry(entry: Entry, look: FileLook, { subject, config }: Visit): Promise<Looked> {
  look.signal.throwIfAborted();
  if (entry.journal !== undefined)
    return { findings: checkJournal(await lookAtJournal(entry, look), subject) };
  if (entry.syslog !== undefined) {
    const { cert, key } = config.syslog.tls;
    const hasCertificate = cert !== undefined && key !== undefined;
    return { findings: checkSyslog(await lookAtSyslog(entry, look), { subject, hasCertificate }) };
  }
  const facts = await lookAtFiles(entry, look);
  return { findings: checkFiles(facts, subject), topics: facts.topics, folders: facts.folders };
}

function topicsOf(
  entries: readonly Entry[],
  looked: readonly Looked[],
): Pick<Sources, "topics" | "unknownTopics"> {
  const topics = new Map<string, TopicNeeds>();
  const unknown = new Set<string>();
  for (const [at, { topic, key }] of entries.entries()) {
    const names = variablesIn(topic).length === 0 ? [topic] : (looked[at]?.topics ?? []);
    if (names.length === 0) unknown.add(topic);
    for (const name of names)
      topics.set(name, {
        name,
        hasLinesWithoutKey: key === "none" || topics.get(name)?.hasLinesWithoutKey === true,
      });
  }
  return { topics: [...topics.values()], unknownTopics: [...unknown] };
}
