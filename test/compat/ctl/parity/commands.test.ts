import { AUTH } from "./auth.ts";
import { EVERY_VERB } from "./every-verb.ts";
import { MEMBERS } from "./members.ts";
import { paritySuite } from "./parity-suite.ts";
import { SPELLINGS } from "./spellings.ts";

paritySuite("every command gives the same output with both tools on both servers", {
  ...SPELLINGS,
  ...AUTH,
  ...EVERY_VERB,
  ...MEMBERS,
});
