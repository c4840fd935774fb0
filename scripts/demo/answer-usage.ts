/** Prints the usage, and returns the exit code: 0 for `--help`, 2 for a usage error. */
export function answerUsage(asked: "help" | { readonly problem: string }, usage: string): number {
  if (asked === "help") {
    process.stdout.write(usage);
    return 0;
  }
  process.stderr.write(`${asked.problem}\n${usage}`);
  return 2;
}
