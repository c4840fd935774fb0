// Rspress finds a query only as one phrase, so "kafka tls" has no results. This hook ranks the sections that have all its words.
import { getSearchIndexURL } from "@rspress/core/dist/theme/components/Search/logic/providers/LocalProvider.js";
import type { DefaultMatchResult, DefaultMatchResultItem } from "@rspress/core/theme";
import MiniSearch from "minisearch";

const RESULTS_MAX = 20;
const EXCERPT_LENGTH = 120;
const EXCERPT_LEAD_LENGTH = 30;

/** A page of Rspress's search index. */
interface Page {
  readonly title: string;
  readonly content: string;
  readonly routePath: string;
  readonly toc: readonly { readonly id: string; readonly text: string; readonly charIndex: number }[];
}

interface Section {
  readonly link: string;
  readonly title: string;
  readonly text: string;
}

let index: MiniSearch<Section> | undefined;

/** Rspress's own results come last. They also match inside a word, as "backlog" does in `maxBacklogBytes`. */
export async function onSearch(query: string, [group]: DefaultMatchResult[]): Promise<void> {
  if (group === undefined) return;
  index ??= await loadIndex();
  const ranked = index
    .search(query, { combineWith: "AND", prefix: true, boost: { title: 3 } })
    .slice(0, RESULTS_MAX)
    .map(
      ({ link, title, text, terms }): DefaultMatchResultItem => ({
        type: "content",
        link,
        title,
        header: title,
        query,
        ...excerpt(text, terms),
      }),
    );
  const links = new Set(ranked.map(({ link }) => link));
  group.result = [...ranked, ...group.result.filter(({ link }) => !links.has(link))];
}

async function loadIndex(): Promise<MiniSearch<Section>> {
  const response = await fetch(getSearchIndexURL("en", ""));
  const pages: readonly Page[] = await response.json();
  const sections = new MiniSearch<Section>({
    idField: "link",
    fields: ["title", "text"],
    storeFields: ["link", "title", "text"],
    // The default doesn't split at the tabs between table cells.
    tokenize: (text) => text.match(/[a-z\d]+/gi) ?? [],
    // A plural finds the singular too.
    processTerm: (word) => word.toLowerCase().replace(/(?<=..[^s])s$/, ""),
  });
  sections.addAll(pages.flatMap(splitAtHeadings));
  return sections;
}

function splitAtHeadings({ title, content, routePath, toc }: Page): Section[] {
  return [
    { link: routePath, title, text: content.slice(0, toc[0]?.charIndex) },
    ...toc.map((heading, at) => ({
      link: `${routePath}#${heading.id}`,
      title: `${title} > ${heading.text}`,
      text: content.slice(heading.charIndex, toc[at + 1]?.charIndex),
    })),
  ];
}

/** The text around the first match. The terms have only letters and digits. */
function excerpt(text: string, terms: readonly string[]) {
  const words = new RegExp(`(?<![a-z\\d])(?:${terms.join("|")})`, "gi");
  const start = text.lastIndexOf(" ", text.search(words) - EXCERPT_LEAD_LENGTH) + 1;
  const statement = `${text.slice(start, start + EXCERPT_LENGTH)}…`;
  const highlightInfoList = [...statement.matchAll(words)].map((match) => ({
    start: match.index,
    length: match[0].length,
  }));
  return { statement, highlightInfoList };
}
