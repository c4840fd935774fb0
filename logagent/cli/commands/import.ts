import { existsSync } from "node:fs";
import { mkdir, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { Argument, Command } from "commander";
import { stringify } from "yaml";
import { parseAgentConfig } from "../../../conf/agent/load.ts";
import { parseCollectConfig } from "../../../conf/collect/parse-config.ts";
import { allowIssues } from "../../control/config/allow-issues.ts";
import { entryChecks } from "../../control/config/entry-checks.ts";
import { importFilebeat } from "../import/filebeat.ts";
import { importFluentBit } from "../import/fluent-bit.ts";
import { importError, type Leaf } from "../import/options.ts";
import { entriesOf } from "../import/target.ts";
import { importVector } from "../import/vector.ts";
import { printLines } from "./terminal.ts";

const IMPORTERS = { filebeat: importFilebeat, "fluent-bit": importFluentBit, vector: importVector };
const EXIT_INCOMPLETE = 3;

/** `logagent import`: converts another shipper's config, and reports on every option. */
export function importCommand(): Command {
  return new Command("import")
    .description("Convert a Filebeat, Fluent Bit or Vector config")
    .addArgument(
      new Argument("<shipper>", "the shipper that the config is for").choices(Object.keys(IMPORTERS)),
    )
    .argument("<file>", "its main config file")
    .requiredOption("--out <dir>", "directory for agent.yaml and collect.json")
    .option("--force", "overwrite existing files")
    .action(run);
}

async function run(
  shipper: keyof typeof IMPORTERS,
  file: string,
  { out, force }: { out: string; force?: true },
): Promise<void> {
  const { leaves, sink, drafts, state } = IMPORTERS[shipper](file);
  printLines(leaves.map(reportLine));
  const entries = drafts.flatMap(entriesOf);
  if (entries.length === 0) throw importError(`Nothing was written: no input of ${file} can be converted`);
  const path = join(out, "agent.yaml");
  const collectPath = join(out, "collect.json");
  const allow = [...new Set(drafts.flatMap(({ paths }) => paths))];
  const text = stringify({ collectFile: "collect.json", allow, sink });
  const collect = `${JSON.stringify(entries, null, 2)}\n`;
  const { config } = parseAgentConfig({ path, text }, {}, allowIssues);
  const { warnings } = parseCollectConfig(Buffer.from(collect), { checks: entryChecks(config) });
  const existing = [path, collectPath].find((name) => existsSync(name));
  if (existing !== undefined && !force) throw importError(`${existing} exists: use --force to overwrite it`);
  await mkdir(out, { recursive: true });
  await writeFile(path, text);
  await writeFile(collectPath, collect);
  const unsupported = leaves.filter(({ verdict }) => (verdict?.status ?? "unsupported") === "unsupported");
  printLines([
    ...warnings.map((warning) => `warning: ${warning}`),
    `Wrote ${path} and ${collectPath}. Unsupported options: ${unsupported.length}. Next steps:`,
    `  1. logagent check --config ${path}`,
    `  2. Stop ${shipper}.`,
    `  3. logagent take-over ${shipper} ${state ?? "STATE"} --config ${path}`,
    `  4. logagent run --config ${path}`,
  ]);
  if (unsupported.length > 0) process.exitCode = EXIT_INCOMPLETE;
}

/** Never includes the value, which may be a secret. */
function reportLine({ file, line, key, verdict }: Leaf): string {
  const place = line === undefined ? file : `${file}:${line}`;
  return `${(verdict?.status ?? "unsupported").padEnd(11)} ${place} ${key}${verdict?.note ? `: ${verdict.note}` : ""}`;
}
