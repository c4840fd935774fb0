import { systemClock } from "../../base/async/clock.ts";
import { CodedError } from "../../base/errors.ts";
import { createLogger, type Logger } from "../../base/log/logger.ts";
import { systemRandom } from "../../base/random.ts";
import { openNotifier } from "../../base/systemd/open-notifier.ts";
import { loadProxyConfig, type ProxyKind } from "../../conf/store/proxy-command-line.ts";
import { Gateway } from "./gateway/gateway.ts";
import { GrpcProxy } from "./grpc/grpc-proxy.ts";

/** Process handling shared with main.ts. */
export interface ProcessHooks {
  stopRequest(logger: Logger): Promise<void>;
}

/** Runs `logstore gateway` or `logstore grpc-proxy` until stopped. Resolves with the exit code. Throws UsageError. */
export async function runProxy(
  kind: ProxyKind,
  argv: readonly string[],
  hooks: ProcessHooks,
): Promise<number> {
  const command = loadProxyConfig(kind, argv, process.env);
  if (command.kind === "help") {
    process.stdout.write(command.text);
    return 0;
  }
  const { settings, warnings } = command;
  const isDebug = settings.kind === "grpc-proxy" && settings.flags.debug;
  const logger = createLogger({ name: `logstore ${kind}`, level: isDebug ? "debug" : "info" });
  for (const { message, names } of warnings) logger.warn({ names }, message);
  const stop = hooks.stopRequest(logger);
  const deps = { logger, clock: systemClock, random: systemRandom };
  try {
    await using proxy =
      settings.kind === "gateway" ? await Gateway.open(settings, deps) : await GrpcProxy.open(settings, deps);
    logger.info(await proxy.listen(), "ready to proxy client requests");
    using systemd = await openNotifier(process.env, logger);
    systemd.ready(() => "serving");
    await stop;
    systemd.stopping();
  } catch (error) {
    if (!(error instanceof CodedError)) throw error;
    logger.fatal({ code: error.code, reason: error.message }, "cannot run");
    return 1;
  }
  logger.info("stopped");
  return 0;
}
