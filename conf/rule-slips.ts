import type { Entry } from "./collect/entry.ts";

/** `/debug/i`, as JavaScript, Perl and sed write a pattern with its flags. */
const DELIMITED = /^\/(.+)\/([gimsuxy]+)$/s;
const GROUP_REFERENCE = /\$\d|\$\{\w+\}|\\\d/;
/** What no program calls a field, and people write around the name of one. */
const ODD_FIELD = /^field:(?:[$<["'{.]|.*\$\{)/;

/** What in an entry's rules for lines is valid, and most likely finds nothing; clauses. */
export function ruleSlips({ include, exclude, redact, key }: Entry): readonly string[] {
  const patterns = { include, exclude, redact: redact.map(({ pattern }) => pattern) };
  const slips = Object.entries(patterns).flatMap(([field, written]) =>
    written.filter((pattern) => DELIMITED.test(pattern)).map((pattern) => delimited(field, pattern)),
  );
  const referring = redact.find(({ replacement }) => GROUP_REFERENCE.test(replacement));
  if (referring !== undefined) {
    const shown = JSON.stringify(referring.replacement);
    slips.push(
      `field "redact" has the replacement ${shown}, which is written as it is: it refers to no groups`,
    );
  }
  if (ODD_FIELD.test(key)) {
    const name = JSON.stringify(key.slice("field:".length));
    slips.push(
      `field "key" looks for a field that is called ${name}, expected a name alone, as in "field:user"`,
    );
  }
  return slips;
}

/** Names of units that no unit can have, because several stand in one text; clauses. */
export function filterSlips({ journal }: Entry): readonly string[] {
  return (journal?.units ?? [])
    .filter((unit) => /[\s,]/.test(unit))
    .map((unit) => {
      const meant = JSON.stringify(unit.split(/[\s,]+/).filter(Boolean));
      return `field "journal.units" has ${JSON.stringify(unit)}, which is the name of no unit: write ${meant}`;
    });
}

function delimited(field: string, pattern: string): string {
  const [, body = "", flags = ""] = DELIMITED.exec(pattern) ?? [];
  const known = [...new Set(flags)].filter((flag) => "ims".includes(flag)).join("");
  const meant = JSON.stringify(known === "" ? body : `(?${known})${body}`);
  return `field "${field}" has ${JSON.stringify(pattern)}, whose slashes are part of the pattern: write ${meant}`;
}
