/** Suggests a fix for a failed connection to a store member or a broker. */

import { type HostPort, hostPortText } from "../../../../base/net/address.ts";
import { isTlsMisconfigured, isVerifyError } from "../../../../base/net/tls-errors.ts";
import type { ErrorInfo, Fix } from "../../../diagnostics/checks/finding.ts";
import { editConfig, editOption } from "../../../diagnostics/checks/fixes.ts";
import { command } from "../../../diagnostics/checks/format.ts";
import type { Target } from "../../../diagnostics/checks/target.ts";

/** A loopback address suggests that the default config was never edited. */
const LOOPBACK = /^(?:127\.[\d.]+|::1|localhost)$/;

/** The server that was dialed. */
export interface Peer {
  readonly section: "store" | "sink";
  readonly address: HostPort | { readonly path: string };
}

/** `code` is a Node error code: an errno or a TLS error. */
export function connectionFix(
  { code = "", option: suspect }: Omit<ErrorInfo, "message">,
  { section, address }: Peer,
  target: Target,
): Fix {
  const [server, option] = section === "store" ? ["store", "store.endpoints"] : ["broker", "sink.brokers"];
  const variable = section === "store" ? "LOGAGENT_STORE_ENDPOINTS" : "LOGAGENT_SINK_BROKERS";
  if ("path" in address)
    return {
      advice: `See whether the ${server} runs, and whether user ${target.user} may write its socket.`,
      commands: [command("namei", "-l", address.path)],
    };
  const { host, port } = address;
  const shown = `${command("openssl", "s_client", "-connect", hostPortText(address))} < /dev/null | openssl x509 -noout -subject -issuer -dates -ext subjectAltName`;
  if (["ENOTFOUND", "EAI_AGAIN", "EAI_FAIL"].includes(code))
    return {
      advice: `Correct the name in ${option}, or this machine's DNS.`,
      commands: [command("getent", "hosts", "--", host)],
    };
  if (code === "CERT_HAS_EXPIRED" || code === "CERT_NOT_YET_VALID")
    return { advice: `Renew the ${server}'s certificate, or set this machine's clock.`, commands: [shown] };
  if (code === "ERR_TLS_CERT_ALTNAME_INVALID")
    return { advice: `Use a name in ${option} that the ${server}'s certificate has.`, commands: [shown] };
  if (isVerifyError(code))
    return {
      advice: `Set ${section}.tls.ca to the authority that has signed the ${server}'s certificate.`,
      commands: [shown],
    };
  if (isTlsMisconfigured(code) || suspect === `${section}.tls.cert`)
    return editConfig(
      target,
      `Set ${section}.tls.cert and ${section}.tls.key to a certificate that the ${server} trusts.`,
    );
  if (["ECONNREFUSED", "ETIMEDOUT", "EHOSTUNREACH", "ENETUNREACH"].includes(code)) {
    const place = Object.hasOwn(target.variables, variable)
      ? `${variable}, from ${target.variablesFrom}`
      : `${option} in ${target.configFile}`;
    return {
      advice: LOOPBACK.test(host)
        ? `This address is of this machine. Start the ${server} here, or set its address with ${place}. This shows who listens.`
        : `See whether the ${server} runs, and whether a firewall is in the way. On ${host}, this shows who listens.`,
      commands: [command("ss", "-ltnp", `sport = :${port}`)],
    };
  }
  const tls = section === "store" ? "https:// or http://" : "sink.tls.enabled and sink.sasl";
  return editOption(target, {
    variable,
    advice: `See whether ${option} has the right port, and whether ${tls} fit it.`,
  });
}
