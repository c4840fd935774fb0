/** Lets `logctl` tell which entries an offline host has never run. It lacks the host's variables, so both sides digest raw entries. */

import { z } from "zod";
import { qualifiedTopic, sinksOfEntry } from "../collect/sink-names.ts";
import { topicsOfEntry } from "../collect/topic.ts";
import type { MergedList } from "./merge-lists.ts";
import { digestOf } from "./staging.ts";
import { topicPattern } from "./watermark.ts";

/** After a config change, further entries count as never run. */
const STORED_MAX = 500;
const DIGEST_CHARACTERS = 10;
/** Besides the path, a change of these fields can select files that the host has never read. */
const SELECTORS = ["excludePaths", "followSymlinks", "ignoreOlderThanSeconds", "kubernetes", "docker"];

const destinationsSchema = z.looseObject({
  topic: z.string(),
  routes: z.array(z.object({ topic: z.string() })).optional(),
  sinks: z.array(z.string()).optional(),
});

/** One for each topic of each entry. An entry that no agent would accept may have none. */
export function entryDigests({ entries }: MergedList): { readonly topic: string; readonly digest: string }[] {
  return entries.flatMap(({ path, written }) => {
    const entry = destinationsSchema.safeParse(written).data;
    if (entry === undefined) return [];
    // Released agents have stored digests without this field.
    const archives = entry.archives === true ? ["archives"] : [];
    const selection = JSON.stringify([path, ...SELECTORS.map((name) => entry[name]), ...archives]);
    return sinksOfEntry(entry).flatMap((sink) =>
      topicsOfEntry(entry).map((topic) => ({
        topic: qualifiedTopic({ sink, topic: topicPattern(topic) }),
        digest: digestOf(`${sink} ${topic} ${selection}`).slice(0, DIGEST_CHARACTERS),
      })),
    );
  });
}

export function storedDigests(merged: MergedList): string[] {
  return entryDigests(merged)
    .slice(0, STORED_MAX)
    .map(({ digest }) => digest);
}
