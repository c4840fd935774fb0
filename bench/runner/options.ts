import { Command, InvalidArgumentError } from "commander";
import type { BenchContext } from "./row.ts";

const EXIT_USAGE = 2;

/** Parses the command line of `npm run bench`. Exits after printing the help or a usage error. */
export function parseOptions(
  all: readonly string[],
): Pick<BenchContext, "rounds" | "isQuick"> & { readonly names: readonly string[] } {
  const command = new Command("npm run bench --")
    .description(
      "measures the product beside its peers, and writes the tables into docs/performance.md; see bench/README.md",
    )
    .argument("[names...]", `all, or those that begin like this: ${all.join(", ")}`)
    .option("--rounds <n>", "turns of each contestant", wholeNumber, 3)
    .option("--quick", "one short round, which writes nothing", false)
    .exitOverride(({ exitCode }) => process.exit(exitCode === 0 ? 0 : EXIT_USAGE))
    .parse();
  const prefixes = command.args.length === 0 ? all : command.args;
  const unknown = prefixes.find((begin) => !all.some((name) => name.startsWith(begin)));
  if (unknown !== undefined)
    command.error(`error: no benchmark "${unknown}", expected one of: ${all.join(", ")}`);
  const { rounds, quick } = command.opts<{ readonly rounds: number; readonly quick: boolean }>();
  return {
    names: all.filter((name) => prefixes.some((begin) => name.startsWith(begin))),
    rounds: quick ? 1 : rounds,
    isQuick: quick,
  };
}

function wholeNumber(text: string): number {
  if (!/^[1-9]\d*$/.test(text)) throw new InvalidArgumentError("Expected a whole number of 1 or more.");
  return Number(text);
}
