/** The sink and the entries that a request names. */
import { CodedError } from "../../base/errors.ts";
import { someOf } from "../../base/text/format.ts";
import { isFileEntry } from "../../conf/collect/entry.ts";
import type { Selection } from "../../conf/fleet/replay.ts";
import type { SinkRuntime } from "../runtime/sink-runtime.ts";

/** Throws CodedError "ENOSINK". */
export function sinkNamed(sinks: readonly SinkRuntime[], name: string): SinkRuntime {
  const runtime = sinks.find((one) => one.name === name);
  if (runtime === undefined) throw new CodedError("ENOSINK", `it has no sink named ${name}`);
  return runtime;
}

/** The paths of the file entries whose tasks have not scanned yet. Until they have, their checkpoints may be outdated. */
export function startingEntries({ supervisor, scanned }: SinkRuntime): readonly string[] {
  return supervisor.tasks.flatMap(({ entry }) =>
    isFileEntry(entry) && !scanned.has(entry.path) ? entry.path : [],
  );
}

/** Notes on the entries that a request for one sink's files leaves out. */
export function leftOut(
  sinks: readonly SinkRuntime[],
  { sink, path }: Pick<Selection, "sink" | "path">,
): string[] {
  const messages = path === undefined ? messageEntries(sinkNamed(sinks, sink)) : [];
  const others = sinks.flatMap(({ name, supervisor }) =>
    name !== sink && supervisor.tasks.length > 0 ? name : [],
  );
  return [
    ...(messages.length === 0 ? [] : [`only files are included, not ${someOf(messages)}`]),
    ...(others.length === 0 ? [] : [`only the sink ${sink} is included. Use --sink for ${someOf(others)}`]),
  ];
}

/** The paths of the journal and syslog entries, which have no files to read again. */
function messageEntries({ supervisor }: SinkRuntime): readonly string[] {
  return supervisor.tasks.flatMap(({ entry }) => (isFileEntry(entry) ? [] : entry.path));
}
