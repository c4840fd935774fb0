import type { Command } from "commander";
import type { Operation } from "../../store/client/types.ts";
import { readLines } from "../cli/io.ts";
import type { Session } from "../cli/session.ts";
import { verbWithArguments } from "../cli/verbs.ts";
import { UsageError } from "../errors.ts";
import { guardKey, guardPlace } from "../fleet/guards/guard-put.ts";
import { parseCompare, parseOperation } from "../txn-lines.ts";

interface TxnFlags {
  readonly interactive: boolean;
  readonly force: boolean;
}

type Part = "compares" | "success requests" | "failure requests";

/** `txn [options]`: compares, success requests and failure requests from standard input, an empty line after each part. */
export function addTxn(program: Command, session: Session): void {
  const command = verbWithArguments(program, {
    name: "txn",
    description: "Processes all the requests of standard input in one transaction",
    takes: [],
    otherwise: "txn command does not accept argument",
  })
    .option("-i, --interactive", "say what is read next", false)
    .option("--force", "put also under a key that looks like an agent's, and that no agent reads", false);
  command.action(async () => {
    const { interactive, force } = command.opts<TxnFlags>();
    const prompt = (text: string) => interactive && session.io.out(`${text}\n`);
    const write = session.writer("txn");
    // A password that is asked for comes before the transaction in the input.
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

/** The lines up to an empty one, which must be there. */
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

/** Follows etcdctl's own word for it, which stays alone on its line: scripts may look for that. */
function missing(part: Part): string {
  return (
    `The input ended within the ${part}: compares, success requests and failure requests each end with an empty line, ` +
    "also where there are none."
  );
}

async function operations(lines: readonly string[]): Promise<Operation[]> {
  return Promise.all(lines.map(parseOperation));
}
