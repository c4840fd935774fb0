import { goBoolean, goText, urlList } from "./store/flag-types.ts";

/** The flags of `logstore` for its console. They are a part of its schema (store-config.ts). */
export const CONSOLE_FLAGS = {
  "listen-console-urls": urlList
    .default([])
    .describe(
      "URLs to serve the console on, a page that shows the fleet and changes it: http://127.0.0.1:2382. Other machines need https:// and users.",
    ),
  "advertise-console-url": goText
    .default("")
    .describe("Where agents reach the console to send a live tail. Default: where it listens."),
  "console-require-secret": goBoolean
    .default(false)
    .describe(
      "While the store has no users, the console opens only with the secret link in the file console-link of the data directory.",
    ),
  "console-prefix": goText.default("/logagent").describe("Where the console finds the agents' keys."),
};
