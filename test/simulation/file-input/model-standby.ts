import { pino } from "pino";
import type { Disk } from "../../../base/fs/disk.ts";
import type { FileEntry } from "../../../conf/collect/entry.ts";
import { dryRunDeps, NO_SINK } from "../../../logagent/cli/commands/dry-run.ts";
import { HeldFiles, holdFiles, SourceContext } from "../../../logagent/inputs/file/public.ts";
import { nullDisk } from "../../../logagent/state/checkpoints/null-disk.ts";
import { dataPath } from "../../../logagent/state/data-files.ts";
import type { DataDisk } from "./data-disk.ts";
import type { History } from "./history.ts";
import { ENOUGH } from "./scenario.ts";

/** A second process that holds the logs. The next start makes it the agent. */
export class ModelStandby {
  readonly held = new HeldFiles();
  hasLock = false;
  readonly #entry: FileEntry;
  readonly #history: History;

  constructor(entry: FileEntry, history: History) {
    this.#entry = entry;
    this.#history = history;
  }

  /** One round of the standby's loop. The running agent must be idle. */
  async scan({ memory, dataDir }: DataDisk): Promise<void> {
    if (!this.held.covers(this.#entry.path)) return;
    const deps = await dryRunDeps({
      ip: "",
      sink: NO_SINK,
      logger: pino({ level: "silent" }),
      allow: [`${this.#history.world.folder}/**`],
      networkMounts: false,
      disk: readOnly(memory.forProcess()),
      folder: dataPath(dataDir, "checkpoints"),
    });
    deps.owners.add(this.#entry);
    await this.#history.asStandby(async () => {
      if (!this.hasLock) this.held.releaseFinished(deps.checkpoints);
      const { signal } = new AbortController();
      await holdFiles(new SourceContext(this.#entry, deps), this.held, { signal, filesMax: ENOUGH });
    });
    if (this.hasLock) this.#history.inheritDescriptors();
    await deps.checkpoints.close();
  }

  takeOver(): HeldFiles {
    this.hasLock = true;
    this.#history.inheritDescriptors();
    return this.held;
  }
}

function readOnly(disk: Disk): Disk {
  const ignore = async () => undefined;
  return {
    ...nullDisk,
    async open(path, options) {
      const file = await (options.create ? nullDisk : disk).open(path, options);
      return {
        size: () => file.size(),
        read: (...args) => file.read(...args),
        close: () => file.close(),
        write: ignore,
        truncate: ignore,
        sync: ignore,
      };
    },
  };
}
