/** How `watermark`, `verify` and `agents` show a gap. */
import { counted, withoutFraction } from "../../base/text/format.ts";
import type { Gap } from "../../conf/fleet/watermark.ts";
import { formatBytes } from "../format/go-text.ts";

export function gapJson({
  topic,
  fromMs,
  toMs,
  reason,
  fate,
  bytes,
  fileCount,
  files,
  acknowledged,
}: Gap): object {
  return {
    topic,
    from: dateOrNull(fromMs),
    to: dateOrNull(toMs),
    reason,
    fate,
    bytes,
    fileCount,
    files,
    acknowledged: acknowledged && {
      by: acknowledged.by,
      at: new Date(acknowledged.atMs),
      reason: acknowledged.reason,
    },
  };
}

/** The lines have text from agents and users, so make them printable. */
export function gapLines(gap: Gap): readonly string[] {
  const { topic, fromMs, toMs, reason, fate, bytes, files = [], fileCount = 0, acknowledged } = gap;
  const timeText = (ms: number) => withoutFraction(new Date(ms).toISOString());
  const times = `${fromMs === 0 ? "up" : `from ${timeText(fromMs)}`} to ${timeText(toMs)}`;
  const lines = [`  gap in ${topic}, ${times}: ${reason}`];
  if (fate !== undefined) lines.push(`    ${fate.replace("-", " ")}: ${sizeText(bytes)}`);
  for (const file of files)
    lines.push(`      ${file.path}${file.bytes > 0 ? `: ${formatBytes(file.bytes)}` : ""}`);
  if (fileCount > files.length) lines.push(`      ${counted(fileCount, "file")} in all`);
  if (acknowledged !== undefined)
    lines.push(
      `    acknowledged by ${acknowledged.by} at ${timeText(acknowledged.atMs)}: ${acknowledged.reason}`,
    );
  return lines;
}

export function dateOrNull(ms: number | undefined): Date | null {
  return ms ? new Date(ms) : null;
}

function sizeText(bytes: number | undefined): string {
  return bytes ? formatBytes(bytes) : "size unknown";
}
