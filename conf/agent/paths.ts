import path from "node:path";
import { needlessVariable } from "../collect/warnings.ts";
import type { AgentConfig } from "./config.ts";

const TLS_FILES = ["ca", "cert", "key"] as const;

/** Resolves relative paths against the config file's folder, so that they don't depend on the working directory. */
export function withAbsolutePaths(config: AgentConfig, file: string): AgentConfig {
  const folder = path.dirname(path.resolve(file));
  const absolute = (value: string) => (path.isAbsolute(value) ? value : path.join(folder, value));
  /** Resolves the named options, if they are set. */
  const resolved = <Section extends object>(section: Section, ...names: (keyof Section)[]): Section => {
    const given = names.flatMap((name) => {
      const value = section[name];
      return typeof value === "string" ? [[name, absolute(value)] as const] : [];
    });
    return { ...section, ...Object.fromEntries(given) };
  };
  const resolvedSink = (sink: AgentConfig["sink"]) => ({
    ...resolved(sink, "path"),
    tls: resolved(sink.tls, ...TLS_FILES),
    sasl: resolved(sink.sasl, "tokenFile", "passwordFile", "keytab"),
  });
  const { store, sink, sinks, syslog, redaction } = config;
  return {
    ...resolved(config, "collectFile"),
    syslog: { tls: resolved(syslog.tls, ...TLS_FILES) },
    cloud: resolved(config.cloud, "instanceDataFile"),
    redaction: resolved(redaction, "keyFile"),
    store: {
      ...resolved(store, "passwordFile"),
      tls: resolved(store.tls, ...TLS_FILES),
      login: resolved(store.login, "tokenFile", "ca"),
    },
    sink: resolvedSink(sink),
    sinks: Object.fromEntries(Object.entries(sinks).map(([name, one]) => [name, resolvedSink(one)])),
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
