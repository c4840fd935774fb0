import { goText, urlList } from "./go-values.ts";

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
  "console-prefix": goText.default("/logagent").describe("Where the console finds the agents' keys."),
};
