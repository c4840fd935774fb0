import { printable } from "../../../base/text/printable.ts";
import type { ChangeMessage, HistoryEntry } from "../../protocol/change.ts";
import { Badge, Card, Empty } from "../components/basic.tsx";
import { countedText, dateText, sentence } from "../components/format.ts";
import { Diff } from "./diff.tsx";
import { editorHref } from "./links.tsx";

const OUTCOMES = {
  applied: { label: "applied", tone: "good" },
  "taken back": { label: "rolled back", tone: "warn" },
  "by hand": { label: "manual edit", tone: "plain" },
} as const;

interface Props {
  readonly history: ChangeMessage["history"];
  /** Set in an editor: loads an old value as the draft. */
  readonly onDraft?: ((entry: HistoryEntry) => void) | undefined;
}

export function History({ history, onDraft }: Props) {
  return (
    <Card title="History" isFlush>
      {!history && (
        <Empty title="You do not have permission to view the history">
          Without it, you also cannot view rollouts or apply changes.
        </Empty>
      )}
      {history?.moments.length === 0 && (
        <Empty title="No changes yet">Changes are listed here with their author, time and reason.</Empty>
      )}
      {history?.moments.map((entry) => (
        <HistoryRow key={`${entry.revision} ${entry.what}`} entry={entry} onDraft={onDraft} />
      ))}
      {history && history.older > 0 && (
        <p class="older muted">
          Run <code>logctl rollout history</code> to see {countedText(history.older, "older change")}.
        </p>
      )}
    </Card>
  );
}

function HistoryRow({ entry, onDraft }: Pick<Props, "onDraft"> & { readonly entry: HistoryEntry }) {
  const { revision, time, user, outcome, what, reason, why, target, draft } = entry;
  return (
    <details class="past">
      <summary>
        <Badge tone={OUTCOMES[outcome].tone}>{OUTCOMES[outcome].label}</Badge>
        <span>
          <strong>{printable(what)}</strong> {printable(reason ?? "")}
          {why && <span class="why muted">{printable(sentence(why))}</span>}
        </span>
        <span class="muted">
          {time === null
            ? "Author and time unknown"
            : `${printable(user ?? "")}, ${dateText(Date.parse(time))}`}
        </span>
      </summary>
      <div class="passage">
        <Diff lines={entry.difference} />
        <div class="row">
          {onDraft && draft !== null && (
            <button type="button" onClick={() => onDraft(entry)}>
              {outcome === "taken back" ? "Load into editor" : "Load previous version"}
            </button>
          )}
          {!onDraft && target && (
            <a class="button" href={editorHref(target)}>
              Open in editor
            </a>
          )}
          {revision !== null && <span class="muted">Revision {revision}</span>}
        </div>
      </div>
    </details>
  );
}
