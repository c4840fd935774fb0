import { before, suite, test } from "node:test";
import { assertSameLines, fileOf, printed } from "./lines.ts";
import { CLIENTS, outputOf, ZSTD_CLIENTS } from "./programs.ts";
import { shipMixed, type Topic } from "./topics.ts";

const CASES = [
  { title: "with the agent's defaults", entry: {}, clients: CLIENTS },
  {
    title: "with zstd and the documented codecs",
    entry: { compression: "zstd" },
    clients: ZSTD_CLIENTS,
  },
];

for (const { title, entry, clients } of CASES) {
  suite(title, () => {
    let topic: Topic;
    before(async () => {
      topic = await shipMixed(entry);
    });

    for (const [name, program] of Object.entries(clients)) {
      test(`${name} reads every line once and in order`, async () => {
        const { records } = topic;
        const output = await outputOf(program, topic, records.length);
        if (name !== "Connect") return assertSameLines(output, printed(records));
        // Connect's file sink prints only values, as text.
        assertSameLines(
          collapseReplacementChars(output),
          collapseReplacementChars(fileOf(records.map(({ value }) => value))),
        );
      });
    }
  });
}

/** Java and Node decode the same invalid bytes to different numbers of U+FFFD. */
function collapseReplacementChars(bytes: Buffer): Buffer {
  return Buffer.from(bytes.toString().replaceAll(/\uFFFD+/g, "\uFFFD"));
}
