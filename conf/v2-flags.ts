import { goBoolean } from "./store/flag-types.ts";

/** The flags of `logstore` for the v2 API. They are a part of its schema (store-config.ts). */
export const V2_FLAGS = {
  "enable-v2": goBoolean
    .default(false)
    .describe(
      "Serve the v2 keys API of etcd 3.4 on the client URLs. Its tree is kept in the keys below __v2/.",
    ),
};
