import type { Command } from "commander";
import { addFlagRules } from "../../base/flag-rules.ts";
import type { StoreClient } from "../../store/client/client.ts";
import { addNegations, countOption, literalNoFlag } from "../cli/flags.ts";
import { clientOptions, endpointList } from "../cli/global-options.ts";
import { askPassword } from "../cli/input.ts";
import type { Session } from "../cli/session.ts";
import { verbWithArguments } from "../cli/verbs.ts";
import { UsageError } from "../errors.ts";
import { runMirror } from "../maintenance/mirror.ts";

interface MirrorFlags {
  readonly prefix: string;
  readonly rev: number;
  readonly maxTxnOps: number;
  readonly destPrefix: string;
  readonly noDestPrefix: boolean;
  readonly destCert: string;
  readonly destKey: string;
  readonly destCacert: string;
  readonly destInsecureTransport: boolean;
  readonly destUser: string;
  readonly destPassword: string;
}

/** The server's default `--max-txn-ops`. */
const TXN_OPERATIONS_MAX = 128;
/** Interval for printing the number of copied keys. */
const COUNT_EVERY_MS = 30_000;

/** `make-mirror [options] <destination>` */
export function addMakeMirror(program: Command, session: Session): void {
  const command = verbWithArguments(program, {
    name: "make-mirror",
    description: "Copy keys to another store, and keep replicating their changes",
    takes: ["destination"],
    usageMessage: "make-mirror takes one destination argument",
  }).option("--dest-insecure-transport", "connect without TLS if the destination has no scheme", true);
  addNegations(command);
  addFlagRules(command, { flags: ["--dest-password"], isLenient: true, requires: "--dest-user" });
  command
    .option("--prefix <key>", "mirror only the keys with this prefix", "")
    .option(
      "--rev <n>",
      "skip the initial copy, and mirror changes starting at this revision",
      countOption,
      0,
    )
    .option(
      "--max-txn-ops <n>",
      "maximum number of operations in a transaction",
      countOption,
      TXN_OPERATIONS_MAX,
    )
    .option("--dest-prefix <key>", "replace --prefix with this prefix at the destination", "")
    .addOption(literalNoFlag("--no-dest-prefix", "remove --prefix from the keys at the destination"))
    .option("--dest-cacert <file>", "CA bundle that verifies the destination's certificate", "")
    .option("--dest-cert <file>", "TLS client certificate for the destination", "")
    .option("--dest-key <file>", "private key for --dest-cert", "")
    .option("--dest-user <name[:password]>", "authenticate to the destination as this user", "")
    .option("--dest-password <password>", "password for --dest-user", "")
    .action((endpoint: string) => mirror(session, endpoint, command.opts<MirrorFlags>()));
}

async function mirror(session: Session, endpoint: string, flags: MirrorFlags): Promise<void> {
  if (flags.noDestPrefix && flags.destPrefix !== "") {
    throw new UsageError("`--dest-prefix` and `--no-dest-prefix` cannot be set at the same time, choose one");
  }
  if (flags.maxTxnOps < 0)
    throw new UsageError(
      `invalid argument "${flags.maxTxnOps}" for "--max-txn-ops" flag: expected 0 or more`,
    );
  session.runsUntilStopped = true;
  const { io, signal } = session;
  const destination = await destinationClient(session, endpoint, flags);
  const source = await session.client();
  let copied = 0;
  using _counter = setInterval(() => io.out(`${copied}\n`), COUNT_EVERY_MS);
  await runMirror({
    source,
    destination,
    prefix: Buffer.from(flags.prefix),
    destinationPrefix: Buffer.from(flags.noDestPrefix ? "" : flags.destPrefix || flags.prefix),
    startRevision: flags.rev,
    operationsMax: flags.maxTxnOps || TXN_OPERATIONS_MAX,
    signal,
    onCopied: (keys) => {
      copied += keys;
    },
    onRetry: (error) => io.err(`Warning: ${error.message}; retrying\n`),
  });
}

/** Shares timeouts and size limits with the source, but no credentials or TLS settings. */
async function destinationClient(
  session: Session,
  endpoint: string,
  flags: MirrorFlags,
): Promise<StoreClient> {
  const options = {
    ...session.options,
    discoverySrv: "",
    insecureTransport: flags.destInsecureTransport,
    insecureSkipTlsVerify: false,
    cacert: flags.destCacert,
    cert: flags.destCert,
    key: flags.destKey,
    user: flags.destUser,
    password: flags.destPassword,
    authJwtToken: "",
  };
  const ask = () => askPassword(session, "Destination Password: ");
  return session.clientWith(
    await clientOptions(options, {
      flagPrefix: "--dest-",
      askPassword: ask,
      endpoints: endpointList(endpoint),
    }),
  );
}
