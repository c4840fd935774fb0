/** Checks each entry's input, and determines what the list needs from Kafka and from the machine. */

import { counted } from "../../../base/text/format.ts";
import { type Entry, kindOf } from "../../../conf/collect/entry.ts";
import { variablesIn } from "../../../conf/collect/variables.ts";
import { failed, skipped, warning } from "../../diagnostics/checks/finding.ts";
import { MountTable } from "../../inputs/file/fs/mounts.ts";
import { compileAllowList } from "../../inputs/file/fs/open.ts";
import type { Diagnosis } from "../../inputs/input.ts";
import type { AllCommands } from "../../inputs/kinds.ts";
import { WrittenFiles } from "../../runtime/own-files/written-files.ts";
import type { TopicNeeds } from "./checks/topics.ts";
import { type CheckContext, deadline, WITHOUT_PERMISSIONS } from "./examination.ts";
import { readCheckpoints } from "./facts/checkpoints.ts";

export interface Sources {
  readonly topics: readonly TopicNeeds[];
  /** Topics with a variable for which no file provides a value. */
  readonly unknownTopics: readonly string[];
  /** Undefined if some entries were not checked. */
  readonly needs: { readonly files: number; readonly folders: number } | undefined;
  readonly buffersBytes: number;
}

/** Returns undefined if there is no list. */
export async function examineSources(
  entries: readonly Entry[] | undefined,
  inputs: AllCommands,
  ctx: CheckContext,
): Promise<Sources | undefined> {
  const { config, target, timeoutMs, report } = ctx;
  if (entries === undefined) {
    report("sources", [skipped("no collect config is available")]);
    return undefined;
  }
  const limits = {
    allow: compileAllowList(config.allow),
    mounts: new MountTable({ allowsNetwork: config.networkMounts }),
    own: WrittenFiles.open(config, { isAgent: false }),
  };
  const checkpoints = await readCheckpoints(config.dataDir);
  const probe = { ...deadline(timeoutMs), config, target, limits, checkpoints, seen: new Set<string>() };
  const results: Diagnosis[] = [];
  try {
    for (const entry of target.hasPermissions ? entries : []) {
      probe.signal.throwIfAborted();
      const diagnosis = await inputs.get(kindOf(entry))?.diagnose?.(entry, probe);
      results.push(
        diagnosis ?? { findings: [skipped(`${entry.path}, because its input type has no checks`)] },
      );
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
  const growthOf = (entry: Entry) => inputs.get(kindOf(entry))?.diskGrowth?.(entry, config.dataDir) ?? 0;
  return {
    ...topicsOf(entries, results),
    needs: left === 0 ? { files: probe.seen.size, folders: folders.size } : undefined,
    buffersBytes: entries.reduce((sum, entry) => sum + growthOf(entry), 0),
  };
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
