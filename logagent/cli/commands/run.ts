import { userInfo } from "node:os";
import { Command, InvalidArgumentError, Option } from "commander";
import { errorMessage, unlessSystemError } from "../../../base/errors.ts";
import { createLogger, type Logger } from "../../../base/log/logger.ts";
import { onStopRequest, type StopRequest } from "../../../base/stop-requests.ts";
import { openNotifier } from "../../../base/systemd/open-notifier.ts";
import type { AgentConfig } from "../../../conf/agent/config.ts";
import type { LoadedAgentConfig } from "../../../conf/agent/load.ts";
import { type Acknowledgment, REASON_CHARACTERS_MAX } from "../../../conf/fleet/watermark.ts";
import type { RunOutcome } from "../../control/run-outcome.ts";
import { configOption, loadConfig, MISSING_CONFIG } from "./config-option.ts";
import { ProgressLine } from "./progress-line.ts";
import { configOfFlags, type RunFlags, runFlagsError, withRunFlags } from "./run-flags.ts";

/** After a second signal, the process exits within this time even if something hangs. */
const FORCE_EXIT_MS = 2_000;
const GAP_ADVICE =
  'gaps fail every retry until their lines arrive, or you run once with --acknowledge "REASON"';

/** `logagent run`: runs the agent until SIGTERM or SIGINT. */
export function runCommand(): Command {
  return withRunFlags(new Command("run").addOption(configOption("required without --path")))
    .description("Run the agent until it receives SIGTERM or SIGINT (a second signal forces it to exit)")
    .option("--once", "ship what is on disk now and exit; the exit code is 1 unless every line has arrived")
    .option(
      "--acknowledge <reason>",
      "accept the losses and skipped lines of earlier runs, and record this reason",
      reasonOption,
    )
    .addOption(
      new Option(
        "--standby",
        "if another agent has the data directory, keep the log files open until it stops, and then take over",
      ).conflicts("once"),
    )
    .allowExcessArguments()
    .action((_, command: Command) => run(command));
}

function reasonOption(text: string): string {
  if (text.trim() === "" || text.startsWith("--") || text.length > REASON_CHARACTERS_MAX)
    throw new InvalidArgumentError(`expected a reason of 1 to ${REASON_CHARACTERS_MAX} characters`);
  return text;
}

/** A container's user may have no name. */
function newAcknowledgment(reason: string | undefined): Acknowledgment | undefined {
  if (reason === undefined) return undefined;
  const by =
    process.env.SUDO_USER || unlessSystemError(() => userInfo().username) || `uid ${process.getuid?.()}`;
  return { by, atMs: Date.now(), reason };
}

async function configOf(command: Command): Promise<LoadedAgentConfig> {
  const flags = command.opts<RunFlags & { readonly config?: string }>();
  const usageError = runFlagsError(command);
  if (usageError !== undefined) command.error(`error: ${usageError}`);
  if (flags.path !== undefined) return configOfFlags(flags, process.env);
  return await loadConfig(flags.config ?? command.error(MISSING_CONFIG));
}

async function run(command: Command): Promise<void> {
  const { config, warnings } = await configOf(command);
  const isOnce = command.opts().once === true;
  const printsRecords = config.sink.type === "stdout" && process.stdout.isTTY;
  const hasProgressLine = isOnce && process.stderr.isTTY && !printsRecords;
  using progress = hasProgressLine ? new ProgressLine() : undefined;
  const once = isOnce ? { onProgress: progress?.update.bind(progress) } : undefined;
  const log = createLogger({ name: "logagent", level: config.logLevel, hasProgressLine });
  for (const warning of warnings) log.warn({ warning }, "config warning");
  using systemd = await openNotifier(process.env, log);
  // Imported lazily, so that help and config errors don't load the whole agent.
  const { runAgent } = await import("../../agent.ts");
  const stop = new AbortController();
  const force = new AbortController();
  const unsubscribe = onStopRequest((request) => stopOrForce(request, { stop, force, log }));
  try {
    await using standby =
      command.opts().standby === true ? new (await import("./standby.ts")).Standby(config, log) : undefined;
    const handOver = await standby?.waitForLock(stop.signal);
    if (standby !== undefined && handOver === undefined) return;
    const outcome = await runAgent(
      config,
      log,
      { stop: stop.signal, force: force.signal },
      {
        systemd,
        once,
        handOver,
        acknowledgment: newAcknowledgment(command.opts().acknowledge),
        onReload: (listener) => reloadOnHangup(command, listener, log),
      },
    );
    if (isOnce || config.shutdown.final) report(outcome, log);
  } finally {
    unsubscribe();
  }
}

function reloadOnHangup(command: Command, apply: (config: AgentConfig) => void, log: Logger): Disposable {
  const reload = async () => {
    try {
      const { config } = await configOf(command);
      apply(config);
      log.info(config.deletedFiles, "deletedFiles reloaded; other options need a restart");
    } catch (error) {
      log.error({ reason: errorMessage(error) }, "cannot reload the agent config, keeping the running one");
    }
  };
  process.on("SIGHUP", reload);
  return { [Symbol.dispose]: () => void process.off("SIGHUP", reload) };
}

function report({ counts, failures, leftOut, failedSinceMs, withoutFiles }: RunOutcome, log: Logger): void {
  for (const path of withoutFiles) log.warn({ path }, "no file matches the entry");
  const shipped = { lines: counts.linesAcked, bytes: counts.bytesAcked, leftOut };
  const exceptions =
    Object.keys(leftOut).length > 0
      ? ", except those that the config leaves out or that are acknowledged as missing"
      : "";
  if (failures.length === 0) log.info(shipped, `every line has arrived${exceptions}`);
  else {
    log.error(
      { ...shipped, reasons: failures, advice: failedSinceMs === undefined ? undefined : GAP_ADVICE },
      "not every line has arrived",
    );
    process.exitCode = 1;
  }
}

function stopOrForce(
  signal: StopRequest,
  parts: { readonly stop: AbortController; readonly force: AbortController; readonly log: Logger },
): void {
  const { stop, force, log } = parts;
  if (!stop.signal.aborted) {
    log.info({ signal }, "stopping");
    stop.abort(new Error(`stopped by ${signal}`));
    return;
  }
  log.warn({ signal }, "second signal received, exiting immediately");
  force.abort(new Error(`stopped by a second ${signal}`));
  setTimeout(() => process.exit(1), FORCE_EXIT_MS).unref();
}
