import { z } from "zod";
import { encodingNamed, UTF_8 } from "./collect/encodings.ts";

/** A label of the WHATWG Encoding Standard; a file in another encoding than UTF-8 is shipped in UTF-8. */
export const encodingField = z
  .string()
  .refine(
    (label) => encodingNamed(label) !== undefined,
    "an encoding that is known, such as utf-16le, gbk, shift_jis, latin1",
  )
  .transform((label) => encodingNamed(label) ?? label)
  .default(UTF_8);
