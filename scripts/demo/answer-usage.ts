/** Prints the usage, and returns the exit code: 0 for `--help`, 2 for a usage error. */
export function printUsage(parsed: "help" | { readonly problem: string }, usage: string): number {
  if (parsed === "help") {
    process.stdout.write(usage);
    return 0;
  }
  process.stderr.write(`${parsed.problem}\n${usage}`);
  return 2;
}
