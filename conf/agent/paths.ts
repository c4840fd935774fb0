import path from "node:path";
import { needlessVariable } from "../collect/warnings.ts";
import type { AgentConfig } from "./config.ts";

/** Resolves relative paths against the config file's folder, so that they don't depend on the working directory. */
export function withAbsolutePaths(config: AgentConfig, file: string): AgentConfig {
  const folder = path.dirname(path.resolve(file));
  const absolute = (value: string) => (path.isAbsolute(value) ? value : path.join(folder, value));
  const { store, sink } = config;
  return {
    ...config,
    syslog: { tls: withAbsoluteFiles(config.syslog.tls, absolute) },
    store: { ...store, tls: withAbsoluteFiles(store.tls, absolute) },
    sink: {
      ...sink,
      path: absolute(sink.path),
      tls: withAbsoluteFiles(sink.tls, absolute),
      sasl: {
        ...sink.sasl,
        ...(sink.sasl.tokenFile !== undefined && { tokenFile: absolute(sink.sasl.tokenFile) }),
      },
    },
    dataDir: absolute(config.dataDir),
    allow: config.allow.map((pattern) =>
      path.isAbsolute(pattern) ? pattern : path.join(literal(folder), pattern),
    ),
  };
}

/** Warns about folder options with an unexpanded variable, such as `$HOME`. */
export function ownPathWarnings({ dataDir, sink }: AgentConfig): readonly string[] {
  const folders = { dataDir, ...(sink.type === "file" && { "sink.path": sink.path }) };
  return Object.entries(folders).flatMap(([option, folder]) => {
    const warning = needlessVariable(folder);
    return warning === undefined ? [] : [`Option ${option} is ${JSON.stringify(folder)}: ${warning}`];
  });
}

/** Escapes glob characters in a folder name such as `App [1]`. */
function literal(folder: string): string {
  return folder.replace(/[\\*?[{]/g, "\\$&");
}

function withAbsoluteFiles<Tls extends AgentConfig["store"]["tls"]>(
  tls: Tls,
  absolute: (value: string) => string,
): Tls {
  const files = Object.entries({ ca: tls.ca, cert: tls.cert, key: tls.key });
  const given = files.flatMap(([name, file]) =>
    file === undefined ? [] : [[name, absolute(file)] as const],
  );
  return { ...tls, ...Object.fromEntries(given) };
}
