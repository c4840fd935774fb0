// Comparisons of patterns, for deciding at import time what the old shipper decided for each file or record.

export function escapeRegex(text: string): string {
  return text.replace(/[\\^$.|?*+()[\]{}]/g, "\\$&");
}

/** Whether a pattern, in which only `*` is special, matches all of a text. */
export function matchesWildcard(pattern: string, text: string): boolean {
  return intersects(pattern, text.replaceAll("*", "\0"));
}

/** Whether some text matches both patterns, in which only `*` is special. */
export function intersects(a: string, b: string): boolean {
  // reached[j] says whether the first i characters of `a` and the first j of `b` can match the same text.
  let reached: boolean[] = [];
  for (let i = 0; i <= a.length; i++) {
    const row: boolean[] = [];
    for (let j = 0; j <= b.length; j++) {
      const byA = reached[j] === true && (a[i - 1] === "*" || b[j] === "*");
      const byB = row[j - 1] === true && (b[j - 1] === "*" || a[i] === "*");
      row.push(i + j === 0 || byA || byB || (reached[j - 1] === true && a[i - 1] === b[j - 1]));
    }
    reached = row;
  }
  return reached[b.length] === true;
}

/** Widens a glob to a pattern in which only `*` is special. */
export function onlyStars(glob: string): string {
  return glob.replace(/\*\*\/|\[[^\]]*\]|\?/g, "*");
}

/** Whether two globs may match the same file. It can give false positives, but no false negatives. */
export function globsOverlap(a: string, b: string): boolean {
  if (a.includes("**") || b.includes("**")) return intersects(onlyStars(a), onlyStars(b));
  const [left, right] = [onlyStars(a).split("/"), onlyStars(b).split("/")];
  return left.length === right.length && left.every((name, depth) => intersects(name, right[depth] ?? ""));
}
