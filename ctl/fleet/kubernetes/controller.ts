/**
 * `logctl kubernetes controller`. Its jobs are independent, so that a failure of the Kubernetes API or of the logins
 * never delays the collect config. It stores no state of its own, and uses only etcd's v3 API.
 */
import { createServer } from "node:http";
import { systemClock as clock } from "../../../base/async/clock.ts";
import { createLogger } from "../../../base/log/logger.ts";
import { systemRandom as random } from "../../../base/random.ts";
import { tlsOptions } from "../../cli/global-options.ts";
import type { Session } from "../../cli/session.ts";
import { checkConfig } from "../lists/check-config.ts";
import { checkOwnersAuth, setUpAuth } from "./auth-setup.ts";
import { type ControllerContext, type Job, runJob, serve } from "./context.ts";
import { serveLogins } from "./login-server.ts";
import { Logins } from "./logins.ts";
import { nodeAuthenticator } from "./node-mode.ts";
import { type ControllerFlags, type ControllerOptions, type LoginOptions, readOptions } from "./options.ts";
import { sharedAuthenticator } from "./shared-mode.ts";

/** A store that was restored from an old backup, or that lost its disks, has no authentication and no collect config. */
const CHECK_EVERY_MS = 60_000;
/** Well below the time for which agents keep their rules after a restore. */
const CONFIG_CHECK_MS = 5_000;

/** Runs until it is stopped. Throws UsageError or CommandFailed at startup. */
export async function runKubernetesController(session: Session, flags: ControllerFlags): Promise<void> {
  session.runsUntilStopped = true;
  const options = await readOptions(session, flags);
  const client = await session.clientWith({
    ...(await session.clientOptions()),
    // Read for each connection, because the controller outlives its certificate.
    tls: async () => {
      const tls = await tlsOptions(session.options, "--");
      return typeof tls === "function" ? tls() : tls;
    },
  });
  const failed = new AbortController();
  const signal = AbortSignal.any([session.signal, failed.signal]);
  const context = { client, clock, random, signal, log: createLogger({ name: "controller", level: "info" }) };
  const unready = new Map<string, string>();
  const health = createServer(({ url }, response) => {
    const reasons = [...unready].map(([action, reason]) => `Cannot ${action}: ${reason}\n`).join("");
    if (url !== "/livez" && url !== "/readyz") response.writeHead(404).end("not found\n");
    else if (url === "/readyz" && reasons !== "") response.writeHead(503).end(reasons);
    else response.end("ok\n");
  });
  const parts = [...storeJobs(options, context)].map((job) => {
    unready.set(job.action, "the store has not responded yet");
    const onResult = (failure: string | undefined) =>
      failure === undefined ? unready.delete(job.action) : unready.set(job.action, failure);
    return runJob({ ...job, onResult }, context);
  });
  parts.push(serve(health, { name: "health", address: options.health }, context));
  if (options.logins !== undefined) parts.push(...loginParts(options.logins, session.io.env, context));
  try {
    await Promise.all(parts);
  } finally {
    failed.abort(new Error("the controller is stopping"));
    await Promise.allSettled(parts);
  }
}

/** The jobs that `/readyz` reports on. */
function* storeJobs({ config, auth, logins }: ControllerOptions, context: ControllerContext): Generator<Job> {
  if (config !== undefined)
    yield {
      action: "write the collect config",
      run: configWriter(config, context),
      everyMs: CONFIG_CHECK_MS,
    };
  if (logins === undefined) return;
  let wasEnabled = true;
  const check = async () => {
    const isEnabled = await checkOwnersAuth(context);
    if (wasEnabled && !isEnabled)
      context.log.warn(
        "authentication is disabled in the store, so every agent can change every key; the logins take effect once the store's owner enables it",
      );
    wasEnabled = isEnabled;
  };
  yield {
    action: "set up authentication",
    run: auth === undefined ? check : () => setUpAuth(auth, context),
    everyMs: CHECK_EVERY_MS,
  };
}

/**
 * The first run replaces the stored config, and later runs only one that is missing or has gone back to an earlier revision.
 * So an old controller doesn't undo its successor's write. It doesn't validate against the running agents: during an upgrade, they still have their previous `allow`.
 */
export function configWriter(
  { key, value }: NonNullable<ControllerOptions["config"]>,
  {
    client,
    log,
    signal,
  }: Pick<ControllerContext, "log" | "signal"> & {
    readonly client: Pick<ControllerContext["client"], "get" | "put">;
  },
): () => Promise<void> {
  let seenRevision = Number.POSITIVE_INFINITY;
  let warnings: ReturnType<typeof checkConfig> | undefined;
  return async () => {
    warnings ??= checkConfig(value);
    const { kv } = await client.get(key, { signal });
    if (kv !== undefined && kv.modRevision >= seenRevision) {
      seenRevision = kv.modRevision;
      return;
    }
    const isCurrent = kv?.value.equals(value) === true;
    seenRevision = isCurrent ? kv.modRevision : (await client.put(key, value, { signal })).header.revision;
    log.info(
      { key, revision: seenRevision, warnings },
      isCurrent ? "collect config is current" : "collect config written",
    );
  };
}

function loginParts(
  options: LoginOptions,
  environment: NodeJS.ProcessEnv,
  context: ControllerContext,
): Promise<void>[] {
  const { mode, prefix, clusterId } = options;
  const authenticator =
    mode.kind === "node"
      ? nodeAuthenticator(mode, { prefix, environment }, context)
      : sharedAuthenticator(mode, prefix, context);
  const logins = new Logins(
    {
      prefix,
      clusterId: clusterId === undefined ? authenticator.clusterId : async () => clusterId,
      agentsMax: mode.kind === "shared" ? mode.agentsMax : undefined,
    },
    context,
  );
  return [serveLogins(options, { authenticator, logins }, context), authenticator.removeUnused(logins)];
}
