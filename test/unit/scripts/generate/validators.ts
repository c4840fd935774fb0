/** Checks a config file both ways: with the real parser, and with its JSON Schema as an editor would. */
import { readFileSync } from "node:fs";
import { Ajv } from "ajv";
import { parse } from "yaml";
import { errorCode, errorMessage } from "../../../../base/errors.ts";
import { parseAgentConfig } from "../../../../conf/agent/load.ts";
import { coerceEntry } from "../../../../conf/collect/coerce-entry.ts";
import { parseCollectConfig } from "../../../../conf/collect/parse-config.ts";
import { CommandFailed } from "../../../../ctl/errors.ts";
import { parseFleetFile } from "../../../../ctl/fleet/plan/fleet-file.ts";

export const FILE_KINDS = ["agent", "collect-config", "fleet"] as const;
export type FileKind = (typeof FILE_KINDS)[number];

const ajv = new Ajv({
  keywords: ["markdownDescription", "patternErrorMessage"],
  // These are style checks, which reject valid schemas that use conditions or several types.
  strictTypes: false,
  strictRequired: false,
});

export function readSchema(kind: FileKind): object {
  return JSON.parse(
    readFileSync(new URL(`../../../../schemas/${kind}.schema.json`, import.meta.url), "utf8"),
  );
}

/** Undefined if the schema accepts the file. */
export function schemaError(kind: FileKind, text: string): string | undefined {
  if (ajv.getSchema(kind) === undefined) ajv.addSchema(readSchema(kind), kind);
  const value: unknown = kind === "collect-config" ? JSON.parse(text) : parse(text, { merge: true });
  return ajv.validate(kind, value) ? undefined : ajv.errorsText();
}

/** Undefined if the program accepts the file. */
export function parserError(kind: FileKind, text: string): string | undefined {
  try {
    if (kind === "agent") parseAgentConfig({ path: "/etc/logagent/agent.yaml", text }, {});
    else for (const list of collectConfigsIn(kind, text)) parseCollectConfig(Buffer.from(list));
    return undefined;
  } catch (error) {
    if (errorCode(error) !== "EBADCONFIG" && !(error instanceof CommandFailed)) throw error;
    return errorMessage(error);
  }
}

/** The JSON that the store would hold. */
export function collectConfigsIn(kind: Exclude<FileKind, "agent">, text: string): readonly string[] {
  if (kind === "collect-config") return [text];
  const { groups, hosts } = parseFleetFile("fleet.yaml", Buffer.from(text));
  return [...groups.values(), ...hosts.values()].map(({ collect = [] }) =>
    JSON.stringify(collect.map(coerceEntry)),
  );
}
