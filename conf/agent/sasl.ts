import { z } from "zod";
import { ownPath } from "./fields.ts";

export const saslSchema = z
  .strictObject({
    mechanism: z
      .enum(["none", "plain", "scram-sha-256", "scram-sha-512", "oauthbearer"])
      .default("none")
      .describe(
        "SASL mechanism. `plain` and the SCRAM mechanisms need `username` and `password`. `oauthbearer` needs either `tokenFile` or `tokenUrl`.",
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
        "OAuth 2.0 token endpoint for `oauthbearer`. The agent uses the client credentials grant, with `username` and `password`.",
      ),
    scope: z.string().optional().describe("OAuth scope to request from `tokenUrl`."),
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
  .refine(
    ({ mechanism, username, tokenUrl }) =>
      mechanism === "none" || (mechanism === "oauthbearer" && tokenUrl === undefined) || username !== "",
    {
      path: ["username"],
      error: "a user name, or mechanism: none",
    },
  );
