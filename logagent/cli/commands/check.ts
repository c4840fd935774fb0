import { readFile } from "node:fs/promises";
import { buffer } from "node:stream/consumers";
import { Command } from "commander";
import { CodedError, errorMessage, fileProblem } from "../../../base/errors.ts";
import { readPasswordFile } from "../../../base/fs/password-file.ts";
import { readNamedTlsFiles, type TlsFileProblem } from "../../../base/net/tls-files.ts";
import { counted } from "../../../base/text/format.ts";
import { type AgentConfig, isStandalone } from "../../../conf/agent/config.ts";
import { isAboutFiles, isFileEntry, kindOf } from "../../../conf/collect/entry.ts";
import { fieldHints } from "../../../conf/collect/field-rules.ts";
import { type MergedConfig, parseCollectConfig, readEntries } from "../../../conf/collect/parse-config.ts";
import { readsHostFiles } from "../../../conf/collect/pod-volumes.ts";
import { topicsOfEntry } from "../../../conf/collect/topic.ts";
import { mergeLists } from "../../../conf/fleet/merge-lists.ts";
import { shownValue } from "../../../conf/schema/field-issues.ts";
import { readTokenFile } from "../../../kafka/connection/oauth-tokens.ts";
import { checkKeytab } from "../../../kafka/connection/secrets.ts";
import { entryChecks } from "../../control/config/entry-checks.ts";
import { readLocalConfig } from "../../control/config/local-config.ts";
import { literalNameProblem } from "../../files/glob-walk.ts";
import { MountTable } from "../../files/mounts.ts";
import { filesOutsideAllow } from "../../files/outside-allow.ts";
import { loadHashKey } from "../../runtime/hash-key.ts";
import { loadConfig, withConfig } from "./config-option.ts";
import { printLines, printNote } from "./terminal.ts";

interface CheckOptions {
  readonly config: string;
  readonly collect?: string;
}

/** `logagent check`: validates the agent config, and optionally a collect config against it. */
export function checkCommand(): Command {
  return withConfig(new Command("check"))
    .description(
      "Validate the agent config, and its own or another collect config, without starting the agent",
    )
    .option(
      "--collect <file>",
      "collect config (JSON) to validate against the agent config; - reads from stdin",
    )
    .action(check);
}

async function check(options: CheckOptions): Promise<void> {
  const { config, warnings } = await loadConfig(options.config);
  await checkNamedFiles(config, options.config);
  for (const warning of warnings) printNote(warning);
  printLines([`${options.config}: valid`]);
  if (options.collect !== undefined)
    await checkCollect(options.collect, await readInput(options.collect), config);
  else if (isStandalone(config))
    await checkCollect(
      config.collectFile ?? `collect in ${options.config}`,
      await readLocalConfig(config),
      config,
    );
}

async function checkCollect(name: string, value: Buffer, config: AgentConfig): Promise<void> {
  const list = parseCollect(name, value, config);
  for (const text of [
    ...list.warnings,
    ...literalNames(list, config),
    ...(await inputWarnings(list, config)),
    ...(isStandalone(config) ? await linksOutsideAllow(list, config) : []),
  ])
    printNote(`${name}: warning: ${text}`);
  for (const entry of list.entries)
    for (const hint of fieldHints(entry)) printNote(`${name}: hint: ${shownValue(entry.path)}: ${hint}`);
  printLines([`${name}: valid, ${summary(list, config)}`]);
}

/** Reads the certificates and secrets that the config `file` names. Throws CodedError "EBADCONFIG". */
export async function checkNamedFiles(config: AgentConfig, file: string): Promise<void> {
  await readPemFiles(config, file);
  await readSecretFiles(config);
  loadHashKey(config);
}

/** Reads the TLS files that `run` would read. */
async function readPemFiles({ store, sink, sinks, syslog }: AgentConfig, file: string): Promise<void> {
  const unreadable =
    (section: string) =>
    ({ name, path, cause }: TlsFileProblem) => {
      const field = `field "${section}.${name}" is ${shownValue(path)}: ${fileProblem(cause)}`;
      return new CodedError("EBADCONFIG", `Cannot use config file ${file}: ${field}`, { cause });
    };
  const isKafka = sink.type === "kafka" || sink.type === "kafkajs";
  const further = Object.entries(sinks).filter(([, { tls }]) => tls.enabled);
  const sections = {
    "store.tls": store.tls,
    "syslog.tls": syslog.tls,
    ...(isKafka && sink.tls.enabled && { "sink.tls": sink.tls }),
    ...Object.fromEntries(further.map(([name, { tls }]) => [`sinks.${name}.tls`, tls])),
  };
  for (const [name, paths] of Object.entries(sections)) {
    const { cert, key } = await readNamedTlsFiles(paths, unreadable(name));
    if ((cert === undefined) === (key === undefined)) continue;
    const [there, missing] = cert === undefined ? ["key", "cert"] : ["cert", "key"];
    printNote(
      `${file}: warning: ${name}.${there} is set without ${name}.${missing}, so the agent presents no certificate`,
    );
  }
}

async function readSecretFiles({ store, sink, sinks }: AgentConfig): Promise<void> {
  const read = async (option: string, path: string | undefined, validate: (path: string) => unknown) => {
    try {
      if (path !== undefined) await validate(path);
    } catch (cause) {
      throw new CodedError("EBADCONFIG", `Cannot read ${option} ${path}: ${fileProblem(cause)}`, { cause });
    }
  };
  await read("store.passwordFile", store.passwordFile, readPasswordFile);
  const further = Object.entries(sinks).map(([name, one]) => [`sinks.${name}`, one] as const);
  for (const [section, { sasl }] of [["sink", sink] as const, ...further]) {
    if (sasl.tokenFile !== undefined) await readTokenFile(sasl.tokenFile);
    await read(`${section}.sasl.passwordFile`, sasl.passwordFile, readPasswordFile);
    await read(`${section}.sasl.keytab`, sasl.keytab, checkKeytab);
  }
}

function parseCollect(name: string, value: Buffer, config: AgentConfig): MergedConfig {
  try {
    // Only the store knows the groups that an `off` refers to, so the list is checked on its own.
    const checked = parseCollectConfig(value, { checks: entryChecks(config) });
    return { ...checked, merged: mergeLists([{ group: undefined, entries: readEntries(value) }]) };
  } catch (error) {
    throw new CodedError("EBADCONFIG", `${name}: ${errorMessage(error)}`, { cause: error });
  }
}

/** Warns about paths whose wildcard characters match a file name on this machine literally. */
function literalNames({ merged }: MergedConfig, { networkMounts }: AgentConfig): readonly string[] {
  const mounts = new MountTable({ allowsNetwork: networkMounts });
  const warnings: string[] = [];
  for (const { path = "", number, written } of merged.entries) {
    if (!isAboutFiles(written)) continue;
    const problem = literalNameProblem(path, mounts);
    if (problem !== undefined) warnings.push(`entry ${number} (${shownValue(path)}): ${problem}`);
  }
  return warnings;
}

/** Warns about the files on this machine that an entry matches, but that the agent would refuse to open. */
async function linksOutsideAllow({ entries }: MergedConfig, config: AgentConfig): Promise<readonly string[]> {
  const warnings: string[] = [];
  for (const entry of entries.filter(readsHostFiles)) {
    const [first, ...others] = await filesOutsideAllow(entry, config);
    if (first === undefined) continue;
    const rest = others.length === 0 ? "" : ` (and ${counted(others.length, "more file")})`;
    warnings.push(
      `${first.path}${rest} is not shipped, because it leads to ${first.real}: add that directory to allow`,
    );
  }
  return warnings;
}

async function inputWarnings({ entries }: MergedConfig, config: AgentConfig): Promise<readonly string[]> {
  const warnings: string[] = [];
  for (const entry of entries.filter((one) => !isFileEntry(one))) {
    // Loaded late, because the table brings in the whole file input.
    const { commandsOf } = await import("../../inputs/kinds.ts");
    warnings.push(...((await commandsOf(kindOf(entry))).check?.(entry, config) ?? []));
  }
  return warnings;
}

async function readInput(path: string): Promise<Buffer> {
  try {
    return await (path === "-" ? buffer(process.stdin) : readFile(path));
  } catch (error) {
    throw new CodedError("EBADCONFIG", `Cannot read collect config ${path}: ${fileProblem(error)}`, {
      cause: error,
    });
  }
}

function summary({ entries, merged: { off } }: MergedConfig, config: AgentConfig): string {
  const topics = new Set(entries.flatMap(topicsOfEntry));
  const rest = off.length === 0 ? "" : `; ${counted(off.length, "entry", "entries")} disabled`;
  return `${counted(entries.length, "entry", "entries")}, ${counted(topics.size, "topic")}, sink type ${config.sink.type}${rest}`;
}
