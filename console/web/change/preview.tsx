import { printable } from "../../../base/text/printable.ts";
import type { FileMatches, Review } from "../../protocol/change.ts";
import { Badge } from "../components/basic.tsx";
import { bytesText, countedText, countText } from "../components/format.ts";
import { Diff } from "./diff.tsx";
import { HostLinks } from "./links.tsx";
import type { Validation } from "./use-validation.ts";

/** A draft's diff, the hosts that it affects and the files that it matches. */
export function Preview({ verdict, difference, review, matches }: Validation) {
  if (difference === null || difference.length === 0) {
    const isUnread = difference === null && verdict === "refused";
    return (
      <p class="muted">
        {isUnread
          ? "Fix the errors to see the diff."
          : "No changes yet. The diff and the affected hosts appear here as you type. Nothing changes until you apply the draft."}
      </p>
    );
  }
  return (
    <>
      <Diff lines={difference} />
      {review && <Reach {...review} />}
      {review && review.questions.length > 0 && <Files matches={matches} />}
    </>
  );
}

function Reach({ alive, away, tooOld }: Review) {
  const count = alive.count + away.count + tooOld.count;
  const kinds = [
    ["online", alive],
    ["offline (not validated)", away],
    ["too old to support groups", tooOld],
  ] as const;
  return (
    <div class="passage">
      <h3>Affects {count === 0 ? "no hosts" : countedText(count, "host")}</h3>
      {count === 0 && (
        <p class="muted">This group has no hosts yet. To add a host, edit that host's groups.</p>
      )}
      {kinds.map(
        ([words, hosts]) =>
          hosts.count > 0 && (
            <p key={words} class="muted">
              {countText(hosts.count)} {words}: <HostLinks hosts={hosts} />
            </p>
          ),
      )}
    </div>
  );
}

function Files({ matches }: { readonly matches: FileMatches | undefined }) {
  const { entries = [], silent = [], failure } = matches ?? {};
  return (
    <div class="passage">
      <h3>Matching files</h3>
      {matches === undefined && <p class="muted">Querying a sample of hosts…</p>}
      {failure && <p class="muted">Cannot query the hosts: {printable(failure)}.</p>}
      {entries
        .filter(({ answers }) => answers.length > 0)
        .map(({ path, answers }) => (
          <div key={path} class="matched">
            <code>{printable(path)}</code>
            {answers.map(({ ip, files, bytes, names, notes }) => (
              <p key={ip}>
                {printable(ip)}:{" "}
                {files === 0 ? (
                  <Badge tone="warn">no files</Badge>
                ) : (
                  `${countedText(files, "file")}, ${bytesText(bytes)}`
                )}{" "}
                <span class="muted small">
                  {printable(
                    [names.join(", ") + (files > names.length ? ", …" : ""), ...notes]
                      .filter(Boolean)
                      .join("; "),
                  )}
                </span>
              </p>
            ))}
          </div>
        ))}
      {silent.length > 0 && <p class="muted">No response from {printable(silent.join(", "))}.</p>}
    </div>
  );
}
