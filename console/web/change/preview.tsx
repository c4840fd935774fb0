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
          ? "The difference shows when the text can be read."
          : "Nothing yet. As you type, this shows the difference and the hosts that it reaches. No host gets it before you apply it."}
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
    ["alive", alive],
    ["away, and not checked", away],
    ["too old for groups", tooOld],
  ] as const;
  return (
    <div class="passage">
      <h3>Reaches {count === 0 ? "no host" : countedText(count, "host")}</h3>
      {count === 0 && <p class="muted">No host is in this group yet. Add it to the groups of a host.</p>}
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
      <h3>Files that match today</h3>
      {matches === undefined && <p class="muted">Asking a few hosts…</p>}
      {failure && <p class="muted">The hosts cannot be asked: {printable(failure)}.</p>}
      {entries
        .filter(({ answers }) => answers.length > 0)
        .map(({ path, answers }) => (
          <div key={path} class="matched">
            <code>{printable(path)}</code>
            {answers.map(({ ip, files, bytes, names, notes }) => (
              <p key={ip}>
                {printable(ip)}:{" "}
                {files === 0 ? (
                  <Badge tone="warn">no file</Badge>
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
      {silent.length > 0 && <p class="muted">No answer in time from {printable(silent.join(", "))}.</p>}
    </div>
  );
}
