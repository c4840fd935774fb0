import { z } from "zod";

/** The headers that the agent itself can add to a record. */
const BUILT_IN_HEADERS = ["ip", "path", "pos", "part", "stream", "time", "readAt"];
const HEADERS_MAX = 32;
const VALUE_CHARACTERS_MAX = 1024;
const NAME = /^[!-~]{1,128}$/;

export const customHeadersField = z
  .record(z.string(), z.string().max(VALUE_CHARACTERS_MAX))
  .superRefine((headers, context) => {
    const refuse = (path: string[], message: string) => context.addIssue({ code: "custom", path, message });
    const names = Object.keys(headers);
    if (names.length > HEADERS_MAX) refuse([], `at most ${HEADERS_MAX} headers (found ${names.length})`);
    for (const name of names) {
      if (BUILT_IN_HEADERS.includes(name))
        refuse([name], `a name other than those of the built-in headers ${BUILT_IN_HEADERS.join(", ")}`);
      else if (!NAME.test(name)) refuse([name], "a name of 1 to 128 ASCII characters, without spaces");
    }
  });
