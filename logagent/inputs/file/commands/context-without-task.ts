import type { FileEntry } from "../../../../conf/collect/entry.ts";
import { hasMetadata } from "../../../../conf/collect/metadata-fields.ts";
import { ChunkPool } from "../../shared/chunk-pool.ts";
import { openMetadataSource } from "../metadata/sources.ts";
import { FileRegistry } from "../registry/registry.ts";
import { SourceContext, type TailDeps } from "../task/context.ts";

/**
 * A context for listing and opening the files of an entry that doesn't run, for `logctl plan --against`. Without
 * `openMetadata`, a pod has only the metadata in its path. The caller closes the context's `metadata`.
 */
export function contextWithoutTask(
  entry: FileEntry,
  parts: Omit<TailDeps, "registry" | "chunks">,
): SourceContext {
  const { openMetadata = openMetadataSource, ...rest } = parts;
  const buffer = { folder: rest.checkpoints.folder, bytesMax: 0, folders: rest.scans.folders };
  return new SourceContext(entry, {
    ...rest,
    registry: new FileRegistry({ ...rest, openFilesMax: 0, buffer }),
    chunks: new ChunkPool(),
    ...(hasMetadata(entry) && { openMetadata }),
  });
}
