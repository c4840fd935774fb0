import { z } from "zod";
import { ownPath } from "./fields.ts";

/** Options that belong to one mechanism. */
const MECHANISM_OPTIONS = [
  ["region", "aws-msk-iam"],
  ["roleArn", "aws-msk-iam"],
  ["keytab", "gssapi"],
  ["principal", "gssapi"],
  ["serviceName", "gssapi"],
] as const;

export const saslSchema = z
  .strictObject({
    mechanism: z
      .enum(["none", "plain", "scram-sha-256", "scram-sha-512", "oauthbearer", "aws-msk-iam", "gssapi"])
      .default("none")
      .describe(
        "SASL mechanism. `plain` and the SCRAM mechanisms need `username` and `password`. `oauthbearer` needs either `tokenFile` or `tokenUrl`. `aws-msk-iam` uses the AWS credential chain. `gssapi` (Kerberos) needs `keytab` and `principal`.",
      ),

    tokenFile: ownPath
      .optional()
      .describe("File that contains the token for `oauthbearer`. It is read again for each authentication."),
    tokenUrl: z
      .string()
      .refine(
        (url) => /^https?:\/\//i.test(url) && URL.canParse(url),
        "a URL that starts with https:// or http://",
      )
      .optional()
      .describe(
        "OAuth 2.0 token endpoint for `oauthbearer`. The agent uses the client credentials grant, with `username` and `password`. It sends them with HTTP Basic authentication, and verifies the endpoint with the system's CAs, not `sink.tls.ca`.",
      ),
    tokenProxy: z
      .string()
      .refine(isProxyUrl, "a URL such as http://proxy:3128, with any user name and password percent-encoded")
      .optional()
      .describe(
        "HTTP proxy for an `https://` `tokenUrl`, as `http://host:port` or `https://host:port`. Put `user:password@` before the host for Basic authentication. `HTTPS_PROXY` is ignored.",
      ),
    scope: z.string().optional().describe("OAuth scope to request from `tokenUrl`."),
    audience: z.string().min(1).optional().describe("OAuth audience to request from `tokenUrl`."),
    extensions: z
      .array(
        z
          .string()
          .regex(
            /^(?!auth=)[A-Za-z]+=[ -~]+$/,
            'name=value, where the name has only letters and is not "auth"',
          ),
      )
      .max(32)
      .optional()
      .describe(
        "SASL extensions for `oauthbearer`, each as `name=value`. Some managed Kafka services require them.",
      ),
    username: z.string().default("").describe("SASL user name. With `tokenUrl`, the OAuth client ID."),
    password: z
      .string()
      .default("")
      .describe(
        "SASL password. With `tokenUrl`, the OAuth client secret. Use the environment variable to keep it out of the file.",
      ),
    passwordFile: ownPath
      .optional()
      .describe(
        "File that contains `password`. It is read again for each authentication. One trailing newline is ignored.",
      ),
    region: z
      .string()
      .regex(/^[a-z]+(-[a-z]+)+-\d+$/, "an AWS region, such as eu-west-1")
      .optional()
      .describe(
        "AWS region for `aws-msk-iam`. Defaults to the region in the brokers' host names, then to `AWS_REGION`.",
      ),
    roleArn: z
      .string()
      .regex(/^arn:[\w-]+:iam::\d+:role\/\S+$/, "the ARN of an IAM role")
      .optional()
      .describe(
        "IAM role to assume for `aws-msk-iam`. The session name is `logagent`, unless `AWS_ROLE_SESSION_NAME` is set.",
      ),
    keytab: ownPath
      .optional()
      .describe(
        "Keytab file with the key of `principal`, for `gssapi`. You don't need `kinit`, and can replace the file without a restart.",
      ),
    principal: z
      .string()
      .min(1)
      .optional()
      .describe("Kerberos principal of the agent, such as `logagent@EXAMPLE.COM`, for `gssapi`."),
    serviceName: z
      .string()
      .regex(/^[^\s/@]+$/, "only the service, without a host or realm, such as kafka")
      .optional()
      .describe(
        "First component of the brokers' Kerberos principals, for `gssapi`. Defaults to `kafka`. The second is the broker's host name, which krb5 rewrites through DNS unless `dns_canonicalize_hostname` is false.",
      ),
  })
  .refine(
    ({ mechanism, tokenFile, tokenUrl }) =>
      mechanism !== "oauthbearer" || (tokenFile === undefined) !== (tokenUrl === undefined),
    {
      path: ["mechanism"],
      error: "exactly one of tokenFile and tokenUrl to be set with it",
    },
  )
  .refine(
    ({ mechanism, tokenFile, tokenUrl }) =>
      mechanism === "oauthbearer" || (tokenFile ?? tokenUrl) === undefined,
    { path: ["mechanism"], error: "oauthbearer, because tokenFile or tokenUrl is set" },
  )
  .refine((sasl) => !usesPassword(sasl) || sasl.username !== "", {
    path: ["username"],
    error: "a user name, or mechanism: none",
  })
  .superRefine((sasl, context) => {
    const refuse = (option: string, message: string) =>
      context.addIssue({ code: "custom", path: [option], message });
    for (const [option, mechanism] of MECHANISM_OPTIONS)
      if (sasl[option] !== undefined && sasl.mechanism !== mechanism)
        refuse("mechanism", `${mechanism}, because ${option} is set`);
    if (sasl.mechanism === "gssapi" && (sasl.keytab === undefined || sasl.principal === undefined))
      refuse("mechanism", "keytab and principal to be set with it");
    if (sasl.audience !== undefined && sasl.tokenUrl === undefined)
      refuse("audience", "tokenUrl to be set with it");
    // Without TLS, the proxy would see the client secret.
    if (sasl.tokenProxy !== undefined && !/^https:/i.test(sasl.tokenUrl ?? ""))
      refuse("tokenProxy", "a tokenUrl that starts with https:// to be set with it");
    if (sasl.passwordFile === undefined) return;
    if (sasl.password !== "") refuse("passwordFile", "either password or passwordFile, not both");
    else if (!usesPassword(sasl))
      refuse("mechanism", "one that uses a password, because passwordFile is set");
  });

/** Whether the login needs `username` and a password. */
export function usesPassword({
  mechanism,
  tokenUrl,
}: {
  readonly mechanism: string;
  readonly tokenUrl?: string | undefined;
}): boolean {
  return (
    mechanism === "plain" ||
    mechanism.startsWith("scram-") ||
    (mechanism === "oauthbearer" && tokenUrl !== undefined)
  );
}

function isProxyUrl(text: string): boolean {
  const hasStrayPercent = /%(?![\da-f]{2})/i.test(text);
  return /^https?:\/\/[^/?#]+\/?$/i.test(text) && !hasStrayPercent && URL.canParse(text);
}
