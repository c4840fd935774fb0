import { type Command, Option } from "commander";
import { addFlagRules } from "../../base/flag-rules.ts";
import { addNegations, addPrefixOption, countOption, durationOption } from "../cli/flags.ts";
import type { Session } from "../cli/session.ts";

/** `kubernetes controller` */
export function addKubernetes(program: Command, session: Session): void {
  const command = program
    .command("kubernetes")
    .description("Run the fleet's services in a Kubernetes cluster")
    .command("controller")
    .description(
      "Write a group's collect config to the store, and give each node's agent its own store login, until stopped",
    )
    .option("--collect-config <file>", "write this collect config at startup, if the stored one differs")
    .option("--group <name>", "group whose collect config is written", "kubernetes")
    .option("--health-listen <host:port>", "HTTP address for /livez and /readyz", "127.0.0.1:2384")
    .option(
      "--manage-auth",
      "create the administrators, delete the user of --agent-cn, and enable authentication; never use it on an etcd that has other clients",
      false,
    )
    .option(
      "--admin-cn <name>",
      "common name of a certificate that gets the root role, as that of --cert does; can be repeated",
      (name: string, names: readonly string[] = []) => [...names, name],
    )
    .option("--agent-cn <name>", "common name of the certificate that all agents share")
    .addOption(
      new Option(
        "--logins <mode>",
        "serve logins to agents that prove their node with a service account token (node), or that have the shared certificate (shared)",
      ).choices(["node", "shared"]),
    )
    .option("--listen <host:port>", "HTTPS address for logins", "127.0.0.1:2383")
    .option("--listen-cert <file>", "TLS certificate for --listen, reloaded when it changes")
    .option("--listen-key <file>", "private key for --listen-cert")
    .option(
      "--cluster-id <id>",
      "part of the agents' user names (default: the UID of the namespace kube-system, or shared)",
    )
    .option("--service-account <namespace:name>", "service account of the agents")
    .option("--audience <text>", "audience of the agents' tokens", "logagent-controller")
    .option("--api-server <url>", "URL of the API server (default: the one in the pod's environment)")
    .option(
      "--service-account-dir <dir>",
      "directory with the controller's own token and ca.crt",
      "/var/run/secrets/kubernetes.io/serviceaccount",
    )
    .option(
      "--deleted-node-grace <duration>",
      "how long an agent that is still online keeps its login after its Node is deleted, so that it can record a clean stop (default: 0s)",
      durationOption,
    )
    .option("--client-ca <file>", "CA bundle that verifies the agents' shared certificate")
    .option("--agents-max <n>", "maximum number of agent IDs with a login", countOption, 5_000);
  addNegations(command);
  const inMode = (mode: string, flags: readonly string[]) => ({
    flags,
    text: `requires --logins ${mode}`,
    holds: () => command.opts().logins === mode,
  });
  addFlagRules(
    command,
    { flags: ["--write-out"], isLenient: true, text: "has no effect on the controller", holds: () => false },
    { flags: ["--group"], requires: "--collect-config" },
    { flags: ["--admin-cn"], requires: "--manage-auth" },
    {
      flags: ["--manage-auth", "--agent-cn", "--listen", "--listen-cert", "--listen-key", "--cluster-id"],
      requires: "--logins",
    },
    inMode("node", [
      "--service-account",
      "--audience",
      "--api-server",
      "--service-account-dir",
      "--deleted-node-grace",
    ]),
    inMode("shared", ["--client-ca", "--agents-max"]),
  );
  addPrefixOption(command).action(async (flags) =>
    (await import("../fleet/kubernetes/controller.ts")).runKubernetesController(session, flags),
  );
}
