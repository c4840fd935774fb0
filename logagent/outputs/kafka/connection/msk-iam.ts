import { generateAuthToken, generateAuthTokenFromRole } from "aws-msk-iam-sasl-signer-js";
import { untilAborted } from "../../../../base/async/abort.ts";
import { splitHostPort } from "../../../../base/net/address.ts";
import type { KafkaOptions } from "../producer-settings.ts";

/** The AWS SDK sets no timeout on requests to STS. */
const CREDENTIALS_TIMEOUT_MS = 15_000;
const MSK_HOST = /\.kafka(?:-serverless)?\.([a-z\d-]+)\.amazonaws\.com(?:\.cn)?\.?$/;

/**
 * Signs an OAUTHBEARER token for Amazon MSK. Credentials are resolved each time: MSK ends the session when they
 * expire, and rejects a login with nearly expired ones as "Session too short".
 */
export async function mskToken(
  { brokers, sasl }: KafkaOptions,
  { signal }: { readonly signal: AbortSignal },
): Promise<string> {
  const { AWS_REGION, AWS_DEFAULT_REGION, AWS_ROLE_SESSION_NAME } = process.env;
  const [regionOfBrokers] = brokers.flatMap(
    (broker) => MSK_HOST.exec(splitHostPort(broker).host.toLowerCase())?.[1] ?? [],
  );
  const region = sasl.region || regionOfBrokers || AWS_REGION || AWS_DEFAULT_REGION;
  if (!region) throw new Error("the region is unknown: set sink.sasl.region or AWS_REGION");
  // The session name is part of the principal, which must not change on re-authentication (KIP-368).
  const options = { region, awsRoleSessionName: AWS_ROLE_SESSION_NAME || "logagent" };
  const signing =
    sasl.roleArn === undefined
      ? generateAuthToken(options)
      : generateAuthTokenFromRole({ ...options, awsRoleArn: sasl.roleArn });
  const timeout = AbortSignal.timeout(CREDENTIALS_TIMEOUT_MS);
  try {
    return (await untilAborted(signing, { signal: AbortSignal.any([signal, timeout]) })).token;
  } catch (error) {
    throw timeout.aborted ? new Error(`no credentials within ${CREDENTIALS_TIMEOUT_MS} ms`) : error;
  }
}
