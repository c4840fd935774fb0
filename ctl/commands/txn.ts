import { Command, CommanderError } from "commander";
import type { Compare, Operation } from "../../store/client/types.ts";
import { arrangeArguments } from "../cli/arguments.ts";
import { readLines } from "../cli/io.ts";
import type { Session } from "../cli/session.ts";
import { verbWithArguments } from "../cli/verbs.ts";
import { UsageError } from "../errors.ts";
import { guardKey, guardPlace } from "../fleet/guards/guard-put.ts";
import { goUnquote, parseCount, parseInt64, splitWords } from "../format/go-text.ts";
import { delRequest, describeDel } from "./del.ts";
import { describeGet, getRequest } from "./get.ts";
import { describePut, putRequest } from "./put.ts";

interface TxnFlags {
  readonly interactive: boolean;
  readonly force: boolean;
}

type Part = "compares" | "success requests" | "failure requests";

/** `txn [options]`: reads compares, success requests and failure requests from stdin, each ended by an empty line. */
export function addTxn(program: Command, session: Session): void {
  const command = verbWithArguments(program, {
    name: "txn",
    description: "Run a transaction that is read from standard input",
    takes: [],
    usageMessage: "txn command does not accept argument",
  })
    .option("-i, --interactive", "prompt for each part of the transaction", false)
    .option("--force", "write even if a key looks like a mistyped agent key", false);
  command.action(async () => {
    const { interactive, force } = command.opts<TxnFlags>();
    const prompt = (text: string) => interactive && session.io.out(`${text}\n`);
    const write = session.writer("txn");
    // Connect first, because a password precedes the transaction on stdin.
    const client = await session.client();
    const lines = readLines(session.input);
    prompt("compares:");
    const compare = (await readPart(lines, "compares")).map(parseCompare);
    prompt("success requests (get, put, del):");
    const success = await operations(await readPart(lines, "success requests"));
    prompt("failure requests (get, put, del):");
    const failure = await operations(await readPart(lines, "failure requests"));
    for (const operation of force ? [] : [...success, ...failure]) {
      if (operation.kind !== "put") continue;
      const value = typeof operation.value === "string" ? Buffer.from(operation.value) : operation.value;
      const put = { key: operation.key.toString(), value };
      await guardKey({ session, client }, put.key);
      await guardPlace({ session, client }, put);
    }
    write(await client.txn({ compare, success, failure }, { signal: session.signal }));
  });
}

/** Reads lines up to the mandatory empty line. */
async function readPart(lines: AsyncGenerator<string, void>, part: Part): Promise<string[]> {
  const found: string[] = [];
  for (;;) {
    const { value, done } = await lines.next();
    if (done === true) throw new UsageError(`EOF\n${missing(part)}`);
    const line = (value ?? "").trim();
    if (line === "") return found;
    found.push(line);
  }
}

/** Printed below etcdctl's "EOF", which keeps its own line because scripts may match it. */
function missing(part: Part): string {
  return (
    `The input ended in the ${part}. The compares, success requests and failure requests must each end with an empty line, ` +
    "even if the section is empty."
  );
}

async function operations(lines: readonly string[]): Promise<Operation[]> {
  return Promise.all(lines.map(parseOperation));
}

/** A Go string, as `%q` reads it: double quotes with escapes, or back quotes. */
const QUOTED = '"(?:[^"\\\\]|\\\\.)*"|`[^`]*`';
const COMPARE = new RegExp(`^\\s*(${QUOTED})\\s*\\)\\s*(\\S+)\\s+(${QUOTED})`);

const TARGETS: Readonly<Record<string, Compare["target"]>> = {
  ver: "version",
  version: "version",
  c: "create",
  create: "create",
  m: "mod",
  mod: "mod",
  val: "value",
  value: "value",
  lease: "lease",
};

/** Parses a compare line: `mod("key") > "0"`. Throws UsageError with etcdctl's message. */
function parseCompare(line: string): Compare {
  const open = line.indexOf("(");
  if (open < 0) throw new UsageError(`malformed comparison: ${line}`);
  const name = line.slice(0, open);
  const [, quotedKey = "", result = "", quotedOperand = ""] = COMPARE.exec(line.slice(open + 1)) ?? [];
  const key = goUnquote(quotedKey);
  const operand = goUnquote(quotedOperand);
  if (quotedKey === "" || key === undefined || operand === undefined) {
    throw new UsageError(`malformed comparison: ${line}; expected TARGET("key") = "value"`);
  }
  const target = TARGETS[name];
  if (target === undefined) throw new UsageError(`malformed comparison: ${line} (unknown target ${name})`);
  if (result !== "=" && result !== "!=" && result !== ">" && result !== "<") {
    throw new UsageError(
      `malformed comparison: ${line} (unknown operator ${result}, expected =, !=, > or <)`,
    );
  }
  try {
    return withOperand({ key, result }, target, operand);
  } catch (error) {
    if (!(error instanceof UsageError)) throw error;
    throw new UsageError(`invalid txn compare request: ${line}`);
  }
}

/** Parses a request line, with the verb's flags: `put key "value" --lease=1`. Throws UsageError. */
async function parseOperation(line: string): Promise<Operation> {
  const words = splitWords(line);
  const invalid = new UsageError(`invalid txn request: ${line}`);
  if (words.length < 2) throw new UsageError(`invalid txn compare request: ${line}`);
  const { program, parsed } = operationParser();
  try {
    await program.parseAsync(arrangeArguments(program, words).words, { from: "user" });
  } catch (error) {
    if (error instanceof CommanderError) throw new UsageError(`${invalid.message} (${error.message})`);
    throw error;
  }
  if (parsed.operation === undefined) throw invalid;
  return parsed.operation;
}

function withOperand(
  at: { readonly key: Buffer; readonly result: Compare["result"] },
  target: Compare["target"],
  operand: Buffer,
): Compare {
  const text = operand.toString("utf8");
  switch (target) {
    case "value":
      return { ...at, target, operand };
    case "lease":
      return { ...at, target, operand: parseInt64(text, 16) };
    case "version":
    case "create":
    case "mod":
      return { ...at, target, operand: parseCount(text) };
    default:
      return target satisfies never;
  }
}

function operationParser(): {
  readonly program: Command;
  readonly parsed: { operation: Operation | undefined };
} {
  const parsed: { operation: Operation | undefined } = { operation: undefined };
  const program = new Command("txn").exitOverride().configureOutput({ writeErr: () => undefined });
  const put = describePut(program.command("put"));
  put.action((key?: string, value?: string) => {
    const request = putRequest([key, value], put.opts());
    if (request.value === undefined) throw new UsageError("put in a txn requires a key and a value");
    parsed.operation = { kind: "put", key: request.key, value: request.value, ...request.options };
  });
  const get = describeGet(program.command("get"));
  get.action((key?: string, rangeEnd?: string) => {
    const request = getRequest([key, rangeEnd], get.opts());
    parsed.operation = { kind: "range", key: request.key, ...request.options };
  });
  const del = describeDel(program.command("del"));
  del.action((key?: string, rangeEnd?: string) => {
    const request = delRequest([key, rangeEnd], del.opts());
    parsed.operation = { kind: "delete", key: request.key, ...request.options };
  });
  return { program, parsed };
}
