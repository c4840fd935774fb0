import { z } from "zod";
import { errorMessage } from "../../../base/errors.ts";
import type { Disk } from "../../../base/fs/disk.ts";
import { readOrSetAside, type VersionedFile, versionedFile } from "../../../base/fs/versioned-file.ts";
import type { Logger } from "../../../base/log/logger.ts";
import { type Condition, problem } from "../../../conf/diagnostics/problems.ts";
import type { Sender } from "../../inputs/task.ts";
import { dataPath } from "../../state/data-files.ts";
import { idOwnerSchema } from "./id-owner.ts";
import { isSharedAddress } from "./machine.ts";

const timelineSchema = z.object({
  id: z.string(),
  epoch: z.int(),
  /** The ID of the timeline before this one. */
  parent: z.string().optional(),
});

/** The history of a data directory since its file IDs were last renewed. See restore-detector.ts. */
export type Timeline = Readonly<z.output<typeof timelineSchema>>;

const contentSchema = z.object({
  /** The last result of `ip: auto`. */
  ip: z.string().min(1).optional(),
  /** The machine's first non-shared address. It selects partitions, so lines stay in order when the address changes. */
  partitionBy: z.string().optional(),
  /** The machine once had its own config. If that is deleted, the agent does not fall back to a shared address. */
  hadOwnConfig: z.boolean().optional(),
  /** The machine that the checkpoints' file ids belong to. Older agents did not write it. */
  machine: z
    .object({
      machineId: z.string().optional(),
      hardwareId: z.string().optional(),
      cards: z.array(z.string()).readonly(),
    })
    .optional(),
  /** Agents before 0.3.0 ignore this field and the next one, and drop them when they write the file. */
  owner: idOwnerSchema.optional(),
  /** See {@link Sender.idSalt}. */
  idSalt: z.string().optional(),
  /** Agents before 0.5.0 drop this field. A later upgrade then begins a new timeline, and keeps the file IDs. */
  timeline: timelineSchema.optional(),
});

type Content = Readonly<z.output<typeof contentSchema>>;

interface Location {
  readonly disk: Disk;
  readonly dataDir: string;
}

/** The agent's identity as stored in the data folder. */
export class StoredIdentity {
  /** Change it, then call `save()`. */
  content: Content;
  readonly #file: VersionedFile<Content>;
  #savedText: string | undefined;
  #failure: string | undefined;
  #saving = Promise.resolve(true);

  private constructor(file: VersionedFile<Content>, content: Content) {
    this.#file = file;
    this.content = content;
  }

  /** Throws CodedError "EVERSION" if a newer agent wrote the identity file. */
  static async open(location: Location, log: Logger): Promise<StoredIdentity> {
    const file = identityFile(location);
    return new StoredIdentity(file, (await readOrSetAside(file, { disk: location.disk, logger: log })) ?? {});
  }

  get conditions(): readonly Condition[] {
    return this.#failure === undefined ? [] : [problem("identity-not-written", { reason: this.#failure })];
  }

  /** Adopts the identity that `ip: auto` resolved to. */
  adopt(ip: string): Sender {
    const { partitionBy = [this.content.ip, ip].find((one) => one !== undefined && !isSharedAddress(one)) } =
      this.content;
    this.content = { ...this.content, ip, partitionBy };
    return { ip, partitionBy: partitionBy ?? ip };
  }

  /** Writes the content if it has changed or the file is missing. After a failure, which shows in `conditions`, resolves to false. */
  save(): Promise<boolean> {
    const { content } = this;
    this.#saving = this.#saving.then(() => this.#write(content));
    return this.#saving;
  }

  async #write(content: Content): Promise<boolean> {
    const text = JSON.stringify(content);
    try {
      // The data folder may have been emptied.
      const isSaved =
        text === this.#savedText && (await this.#file.read().catch(() => undefined)) !== undefined;
      if (!isSaved) await this.#file.write(content);
      this.#savedText = text;
      this.#failure = undefined;
    } catch (error) {
      this.#failure = `Cannot write ${this.#file.path}: ${errorMessage(error)}`;
    }
    return this.#failure === undefined;
  }
}

export function identityFile({ disk, dataDir }: Location): VersionedFile<Content> {
  return versionedFile({
    disk,
    path: dataPath(dataDir, "identity"),
    version: 1,
    parse: (value) => contentSchema.parse(value),
  });
}
