import { type HostPort, hostPortText } from "../../../base/net/address.ts";
import type { AgentConfig } from "../../../conf/agent/config.ts";
import { connectionFix } from "./connections.ts";
import { type ErrorInfo, type Finding, type Fix, failed, ok, warning } from "./finding.ts";
import { editConfig, editOption } from "./fixes.ts";
import { command } from "./format.ts";
import type { Target } from "./target.ts";

export interface BrokerFacts {
  readonly address: HostPort;
  /** Whether it is listed in `sink.brokers`. */
  readonly isConfigured: boolean;
  /** Undefined if the cluster advertises no broker at this address. */
  readonly nodeId: number | undefined;
  readonly result: { readonly clusterId: string } | { readonly failure: ErrorInfo };
}

export interface ClusterFacts {
  readonly brokers: readonly BrokerFacts[];
  /** The pinned cluster ID, and the file that pins it unless the config does. */
  readonly pin: { readonly clusterId: string; readonly file: string | undefined } | undefined;
}

interface Context {
  readonly sink: AgentConfig["sink"];
  readonly target: Target;
}

/** Records go to the advertised addresses. The configured ones are bootstrap servers, and one of them is enough. */
export function checkBrokers({ brokers, pin }: ClusterFacts, context: Context): readonly Finding[] {
  const ids = brokers.flatMap(({ result }) => ("clusterId" in result ? result.clusterId : []));
  const ours = pin?.clusterId ?? ids[0];
  const { tls, sasl } = context.sink;
  const how = [
    tls.enabled && "TLS",
    sasl.mechanism !== "none" && `${sasl.mechanism} ${sasl.principal ?? sasl.username}`.trim(),
  ].filter(Boolean);
  return brokers.map((broker) => {
    const { address, nodeId, isConfigured, result } = broker;
    const name = `broker ${nodeId === undefined ? "" : `${nodeId} at `}${hostPortText(address)}`;
    if ("failure" in result) {
      const bad = nodeId === undefined && ids.length > 0 ? warning : failed;
      const advertised = isConfigured ? "" : " (advertised address)";
      return bad(`${name}${advertised}: ${result.failure.message}`, fixFor(broker, result.failure, context));
    }
    if (result.clusterId === ours)
      return ok(`${name} is reachable${how.length === 0 ? "" : ` (${how.join(", ")})`}`);
    const text = `${name} belongs to cluster ${result.clusterId}, expected ${ours}`;
    if (pin?.file === undefined || ids.includes(pin.clusterId))
      return failed(text, editConfig(context.target, "Fix sink.brokers or sink.clusterId."));
    const advice =
      "Check that sink.brokers points to the right cluster. Only if it does, accept the new cluster ID:";
    return failed(text, { advice, commands: [command("rm", pin.file)] });
  });
}

function fixFor({ address, isConfigured }: BrokerFacts, failure: ErrorInfo, { sink, target }: Context): Fix {
  const { code, option } = failure;
  if (option === "sink.sasl.mechanism")
    return editConfig(
      target,
      "Set sink.sasl.mechanism to a mechanism that the broker supports on this port.",
    );
  if (code === "ETOKEN" || code === "SASL_AUTHENTICATION_FAILED") {
    if (sink.sasl.mechanism === "aws-msk-iam")
      return editConfig(
        target,
        "Check the agent's AWS credentials, the region, and that its IAM policy allows kafka-cluster:Connect.",
      );
    if (sink.sasl.mechanism === "gssapi")
      return editConfig(
        target,
        "Check the Kerberos options under sink.sasl, krb5.conf and the clock. KRB5_TRACE=/dev/stderr shows the requests to the KDC.",
      );
  }
  if (code === "ETOKEN")
    return editOption(target, {
      variable: "LOGAGENT_SINK_SASL_PASSWORD",
      advice:
        "Check the token options and credentials under sink.sasl. A token endpoint's CA must be one of the system's CAs. If the endpoint is behind a proxy, set sink.sasl.tokenProxy.",
    });
  if (code === "SASL_AUTHENTICATION_FAILED")
    return editOption(target, {
      variable: "LOGAGENT_SINK_SASL_PASSWORD",
      advice: "Fix the credentials under sink.sasl.",
    });
  const fix = connectionFix(failure, { section: "sink", address }, target);
  if (code === "ECONNRESET")
    return {
      ...fix,
      advice: `Check the broker's log for a connection limit, such as max.connections.per.ip. ${fix.advice}`,
    };
  if (isConfigured || !/ENOTFOUND|EAI_AGAIN|ECONNREFUSED|UNREACH|ETIMEDOUT/.test(code ?? "")) return fix;
  // Kafka's own tools would be redirected to the same address.
  const advice =
    "Allow connections to this address, or set the broker's advertised.listeners to an address that this host can reach.";
  return { ...fix, advice };
}
