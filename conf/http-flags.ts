import { goBoolean, goText, listOf } from "./store/flag-types.ts";

/** The flags of `logstore` for HTTP on the client ports. They are a part of its schema (store-config.ts). */
export const HTTP_FLAGS = {
  "enable-grpc-gateway": goBoolean
    .default(true)
    .describe("Serve the API as JSON too: POST /v3/kv/put and the others."),
  cors: goText
    .transform(listOf)
    .default([])
    .describe(
      'Origins, such as https://app.example, whose web pages may use the API; "*": all. Without it, pages get only the probes and the metrics.',
    ),
  "host-whitelist": goText
    .transform(listOf)
    .default(["*"])
    .describe(
      'Names and addresses that a request of HTTP without TLS may have as its Host; empty or "*": all.',
    ),
};
