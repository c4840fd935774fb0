import type { FileEntry } from "../../../../conf/collect/entry.ts";
import type { InputCommands } from "../../input.ts";
import { checkFiles } from "./doctor-checks.ts";
import { collectFileFacts } from "./doctor-facts.ts";

/** `explain` and `audit` work on the files of all entries together, so cli/ implements them. */
export const FILE_COMMANDS: InputCommands<FileEntry> = {
  preview: async (entry, context) => (await import("./preview.ts")).previewFiles(entry, context),
  async diagnose(entry, context) {
    const facts = await collectFileFacts(entry, context, context.checkpoints.get(entry.path));
    return { findings: checkFiles(facts, context.target), topics: facts.topics, folders: facts.folders };
  },
};
