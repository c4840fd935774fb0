import { printable } from "../../../base/text/printable.ts";
import type {
  HostFile,
  HostTask,
  HostView,
  Severity,
  ShippedFile,
  UnusedEntry,
} from "../../protocol/host.ts";
import { Badge, Card, Empty, Meter, type Tone } from "../components/basic.tsx";
import { bytesText, countedText, dateText, rateText, sentence } from "../components/format.ts";
import { editorHref, listText, tailHref } from "./links.ts";

export const TONES: Readonly<Record<Severity, Tone>> = {
  critical: "bad",
  error: "bad",
  warning: "warn",
  note: "plain",
};

/** A list instead of a table, so that a task's fields can stack on a phone. */
export function Tasks({ host }: { readonly host: HostView }) {
  const { id, tasks, moreTasks, unused, notes, figures } = host;
  const footnotes = [
    ...(moreTasks > 0
      ? [`${countedText(moreTasks, "more task")} not shown. To list all tasks, run logctl agents -w json`]
      : []),
    ...notes,
  ];
  return (
    <Card title="Tasks" actions={figures === "live" && <span class="muted small">Live</span>}>
      {tasks.length + unused.length === 0 ? (
        <Empty title="No tasks">
          {host.config === "refused" ? (
            "The agent rejected its config and has no previous config to use."
          ) : (
            <>
              Add an entry to <a href={editorHref(id, { group: undefined })}>the host config</a> or to the
              config of one of the host's groups.
            </>
          )}
        </Empty>
      ) : (
        <ul class="tasks">
          {tasks.map((task) => (
            <Task key={task.path} host={host} task={task} />
          ))}
          {unused.map((entry) => (
            <Unused key={`${entry.list.group} ${entry.path}`} id={id} entry={entry} />
          ))}
        </ul>
      )}
      {footnotes.map((note) => (
        <p key={note} class="muted small task-note">
          {printable(sentence(note))}
        </p>
      ))}
    </Card>
  );
}

function Task({ host: { id, health }, task }: { readonly host: HostView; readonly task: HostTask }) {
  const {
    list,
    state,
    severity,
    files,
    moreFiles,
    rotated,
    linesDropped = 0,
    parseFailures = 0,
    linesPerSecond,
  } = task;
  const path = printable(task.path);
  const tone = severity ? TONES[severity] : state === "running" ? "good" : "plain";
  return (
    <li class="task">
      <Badge tone={tone}>{printable(state)}</Badge>
      <div class="what">
        <h3 class="mono">{path}</h3>
        <p class="muted small">
          to topic <strong>{printable(task.topic)}</strong>
          {list && (
            <>
              {" · from "}
              <a href={editorHref(id, list)} aria-label={`Edit ${listText(list)}, which defines ${path}`}>
                {listText(list)}
              </a>
            </>
          )}
          {linesDropped > 0 && ` · ${countedText(linesDropped, "line")} dropped by rules`}
          {parseFailures > 0 && ` · ${countedText(parseFailures, "line")} failed to parse`}
        </p>
      </div>
      <p class="amount">
        <Backlog task={task} />
        {linesPerSecond !== undefined && state !== "no file" && (
          <span class="muted small">{rateText(linesPerSecond)} lines/s</span>
        )}
      </p>
      {health !== "down" && (
        <a class="button" href={tailHref(id, task.path)} aria-label={`Live tail of ${path}`}>
          Live tail
        </a>
      )}
      {(files.length > 0 || rotated) && (
        <ul class="files small" aria-label={`Files of ${path}`}>
          {files.map((file, index) => (
            <File key={index} file={file} tone={tone === "good" ? "plain" : tone} />
          ))}
          {moreFiles > 0 && <li class="muted">and {countedText(moreFiles, "more file")}</li>}
          {rotated?.newest.map((file, index) => (
            <Shipped key={`rotated ${index}`} file={file} />
          ))}
          {rotated && rotated.count > rotated.newest.length && (
            <li class="muted">
              and {countedText(rotated.count - rotated.newest.length, "older rotated file")}
            </li>
          )}
        </ul>
      )}
    </li>
  );
}

function Backlog({ task: { bytesBehind, entriesBehind = 0, state } }: { readonly task: HostTask }) {
  if (entriesBehind > 0)
    return <strong>about {countedText(entriesBehind, "entry", "entries")} behind</strong>;
  if (bytesBehind === undefined || state === "no file") return null;
  return bytesBehind > 0 ? <strong>{bytesText(bytesBehind)} behind</strong> : <span>up to date</span>;
}

function File({
  file: { path, size, offset, isRotated },
  tone,
}: {
  readonly file: HostFile;
  readonly tone: Tone;
}) {
  return (
    <li>
      <span class="name">
        {printable(path)} {isRotated && <span class="tag">rotated</span>}
      </span>
      <Meter label="Delivered" share={size === 0 ? 1 : offset / size} tone={tone} />
      <span class="number" title={`Byte ${offset} of ${size}`}>
        {offset < size ? `${bytesText(offset)} of ${bytesText(size)}` : `all ${bytesText(size)}`}
      </span>
    </li>
  );
}

function Shipped({ file: { path, bytesShipped, writtenAtMs } }: { readonly file: ShippedFile }) {
  return (
    <li>
      <span class="name">
        {printable(path)} <span class="tag">rotated</span>
      </span>
      <span>{writtenAtMs !== undefined && `modified ${dateText(writtenAtMs)}`}</span>
      <span class="number" title={countedText(bytesShipped, "byte")}>
        {bytesText(bytesShipped)} shipped
      </span>
    </li>
  );
}

function Unused({ id, entry: { path, list, by } }: { readonly id: string; readonly entry: UnusedEntry }) {
  return (
    <li class="task">
      <Badge tone="plain">{by ? "overridden" : "disabled"}</Badge>
      <div class="what muted">
        <h3 class="mono">{printable(path)}</h3>
        <p class="small">
          in <a href={editorHref(id, list)}>{listText(list)}</a>
          {by && (
            <>
              {" · overridden by "}
              <a href={editorHref(id, by)}>{listText(by)}</a>
            </>
          )}
        </p>
      </div>
    </li>
  );
}
