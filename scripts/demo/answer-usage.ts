/** Prints the usage after `--help` or a mistake, and returns the exit code: 0 for help, and 2 for a mistake. */
export function answerUsage(asked: "help" | { readonly problem: string }, usage: string): number {
  if (asked === "help") {
    process.stdout.write(usage);
    return 0;
  }
  process.stderr.write(`${asked.problem}\n${usage}`);
  return 2;
}
