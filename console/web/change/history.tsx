import { printable } from "../../../base/text/printable.ts";
import type { ChangeMessage, HistoryEntry } from "../../protocol/change.ts";
import { Badge, Card, Empty } from "../components/basic.tsx";
import { countedText, dateText, sentence } from "../components/format.ts";
import { Diff } from "./diff.tsx";
import { editorHref } from "./links.tsx";

const TONES = { applied: "good", "taken back": "warn", "by hand": "plain" } as const;

interface Props {
  readonly history: ChangeMessage["history"];
  /** Set in an editor: loads an old value as the draft. */
  readonly onDraft?: ((entry: HistoryEntry) => void) | undefined;
}

export function History({ history, onDraft }: Props) {
  return (
    <Card title="History" isFlush>
      {!history && (
        <Empty title="This login may not read the history">
          It sees no rollout either, and can apply nothing.
        </Empty>
      )}
      {history?.moments.length === 0 && (
        <Empty title="No change yet">Each change shows here, with who made it, when and why.</Empty>
      )}
      {history?.moments.map((entry) => (
        <HistoryRow key={`${entry.revision} ${entry.what}`} entry={entry} onDraft={onDraft} />
      ))}
      {history && history.older > 0 && (
        <p class="older muted">
          <code>logctl rollout history</code> has {countedText(history.older, "older change")}.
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
        <Badge tone={TONES[outcome]}>{outcome === "taken back" ? "rolled back" : outcome}</Badge>
        <span>
          <strong>{printable(what)}</strong> {printable(reason ?? "")}
          {why && <span class="why muted">{printable(sentence(why))}</span>}
        </span>
        <span class="muted">
          {time === null
            ? "The store keeps no name or time of a put"
            : `${printable(user ?? "")}, ${dateText(Date.parse(time))}`}
        </span>
      </summary>
      <div class="passage">
        <Diff lines={entry.difference} />
        <div class="row">
          {onDraft && draft !== null && (
            <button type="button" onClick={() => onDraft(entry)}>
              {outcome === "taken back" ? "Edit what was tried" : "Go back to before this"}
            </button>
          )}
          {!onDraft && target && (
            <a class="button" href={editorHref(target)}>
              Open in the editor
            </a>
          )}
          {revision !== null && <span class="muted">Revision {revision}</span>}
        </div>
      </div>
    </details>
  );
}
