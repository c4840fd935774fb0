import { z } from "zod";
import { FLAGS_WITHOUT_EFFECT } from "./etcd-flags.ts";
import { COMMAND_FLAGS, FLAG_GROUPS } from "./flags.ts";

type Shape = Readonly<Record<string, z.ZodType>>;

const LINE_COLUMNS_MAX = 100;
const DESCRIPTION_INDENT = "      ";
const MANUAL = 'For the manual, see docs/README.md or run "man logstore".';

export const PROXY_SUMMARIES = {
  gateway: "Forward TCP connections from clients to the members of a store.",
  "grpc-proxy": "Forward gRPC requests to the members of a store, and share watches between clients.",
} as const;

/** The output of `logstore --help`. */
export function storeHelp(): string {
  return paragraphs([
    [
      "Usage: logstore [flags]",
      "       logstore gateway start [flags]",
      "       logstore grpc-proxy start [flags]",
    ],
    wrap("Run a member of the etcd-compatible store that holds the configuration of logagent."),
    wrap(
      "Each flag is shown with its default. You can also set it as an environment variable (ETCD_DATA_DIR for " +
        "--data-dir) or in --config-file. Durations need a unit, as in 500ms, 10s or 1h30m.",
    ),
    ...Object.entries(FLAG_GROUPS).map(([heading, shape]) => [`${heading}:`, ...flagLines(shape)]),
    [
      "General:",
      ...Object.entries(COMMAND_FLAGS).flatMap(([name, { doc }]) => [
        `  --${name}`,
        ...wrap(doc, DESCRIPTION_INDENT),
      ]),
    ],
    [
      "Accepted for compatibility with etcd, but ignored:",
      ...wrap(FLAGS_WITHOUT_EFFECT.map((name) => `--${name}`).join(" "), "    "),
    ],
    [MANUAL],
  ]);
}

/** The output of `logstore gateway --help` or `logstore grpc-proxy --help`. */
export function proxyHelp(kind: keyof typeof PROXY_SUMMARIES, shape: Shape): string {
  return paragraphs([
    [`Usage: logstore ${kind} start [flags]`],
    [PROXY_SUMMARIES[kind]],
    ["Each flag is shown with its default. ETCD_* environment variables are ignored."],
    ["Flags:", ...flagLines(shape)],
    [MANUAL],
  ]);
}

/** A flag's default as a user would write it: `2h`, not the parsed milliseconds. */
export function writtenDefault(schema: z.ZodType): unknown {
  return schema instanceof z.ZodPrefault ? schema.def.defaultValue : schema.parse(undefined);
}

function flagLines(shape: Shape): string[] {
  return Object.entries(shape).flatMap(([name, schema]) => {
    return [
      `  --${name} '${String(writtenDefault(schema))}'`,
      ...wrap(schema.description ?? "", DESCRIPTION_INDENT),
    ];
  });
}

function wrap(text: string, indent = ""): string[] {
  const lines: string[] = [];
  for (const word of text.split(" ")) {
    const last = lines.at(-1);
    if (last === undefined || last.length + 1 + word.length > LINE_COLUMNS_MAX) lines.push(indent + word);
    else lines[lines.length - 1] = `${last} ${word}`;
  }
  return lines;
}

function paragraphs(blocks: readonly (readonly string[])[]): string {
  return `${blocks.map((lines) => lines.join("\n")).join("\n\n")}\n`;
}
