import { readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { z } from "zod";
import { setNewest } from "../../../../base/memoize.ts";
import { tryParseJson } from "../../../../base/text/json.ts";
import { type Problem, problem } from "../../../../conf/diagnostics/problems.ts";
import { withoutMetadataFilters } from "../../../pipeline/rules/container-metadata.ts";
import type { SourceContext } from "../task/context.ts";
import type { FileMetadata, MetadataSource } from "../task/file-settings.ts";
import { decidingMetadata } from "./deciding-metadata.ts";

const CONFIG_FILE = "config.v2.json";
const CONFIG_BYTES_MAX = 4 * 1024 * 1024;
/** A file is read again after this long, because `docker rename` changes it. */
const REREAD_MS = 60_000;
const RETRY_MS = 1_000;
const CACHED_CONTAINERS_MAX = 10_000;

/** The file also has the container's environment, which may hold secrets. That is not kept. */
const configSchema = z.object({
  ID: z.string(),
  Name: z.string(),
  Config: z.object({ Image: z.string(), Labels: z.record(z.string(), z.string()).nullish() }),
});

/** Reads a container's metadata from the file that Docker Engine keeps beside its log. */
export class DockerSource implements MetadataSource {
  readonly decidesRules: boolean;
  readonly #context: Pick<SourceContext, "entry" | "deps" | "peek">;
  readonly #unknown: FileMetadata;
  /** By the path of the config file, least recently read first. */
  readonly #containers = new Map<string, { readonly found: FileMetadata; readonly untilMs: number }>();
  #failure: { readonly path: string; readonly untilMs: number } | undefined;

  constructor(context: Pick<SourceContext, "entry" | "deps" | "peek">) {
    this.#context = context;
    const rules = withoutMetadataFilters(context.entry);
    this.decidesRules = decidingMetadata(context.entry).identity;
    this.#unknown = { rules, isUnfiltered: this.decidesRules };
  }

  get problems(): readonly Problem[] {
    const { path = "", untilMs = 0 } = this.#failure ?? {};
    return this.#context.deps.clock.monotonicMs() < untilMs
      ? [problem("docker-config-unreadable", { path })]
      : [];
  }

  lookUp(logPath: string): FileMetadata {
    const path = join(dirname(logPath), CONFIG_FILE);
    const nowMs = this.#context.deps.clock.monotonicMs();
    const known = this.#containers.get(path);
    if (known !== undefined && nowMs < known.untilMs) return known.found;
    // The log of a removed container is still open, but its config file is gone.
    const found = this.#read(path) ?? known?.found ?? this.#unknown;
    if (found.metadata === undefined) this.#failure = { path, untilMs: nowMs + REREAD_MS };
    else if (this.#failure?.path === path) this.#failure = undefined;
    const untilMs = nowMs + (found.metadata === undefined ? RETRY_MS : REREAD_MS);
    setNewest(this.#containers, path, { found, untilMs }, CACHED_CONTAINERS_MAX);
    return found;
  }

  #read(path: string): FileMetadata | undefined {
    const bytes = this.#context.peek(path, ({ fd, stats }) =>
      stats.size > CONFIG_BYTES_MAX ? undefined : readFileSync(fd),
    );
    const { data } = configSchema.safeParse(tryParseJson(bytes));
    if (data === undefined) return undefined;
    const { ID: id, Name: name, Config: config } = data;
    const docker = { id, name: name.replace(/^\//, ""), image: config.Image, labels: config.Labels ?? {} };
    return { rules: this.#context.entry, metadata: { docker } };
  }
}
