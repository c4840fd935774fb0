import { EVERY_VERB } from "./every-verb.ts";
import { paritySuite } from "./four-transcripts.ts";
import { AUTH } from "./logins.ts";
import { MEMBERS } from "./members.ts";
import { SPELLINGS } from "./spellings.ts";

paritySuite("every command gives the same output with both tools on both servers", {
  ...SPELLINGS,
  ...AUTH,
  ...EVERY_VERB,
  ...MEMBERS,
});
