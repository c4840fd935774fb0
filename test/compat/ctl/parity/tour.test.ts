import { EVERY_VERB } from "./every-verb.ts";
import { paritySuite } from "./four-transcripts.ts";
import { AUTH } from "./logins.ts";
import { MEMBERS } from "./members.ts";
import { SPELLINGS } from "./spellings.ts";

paritySuite("the tour of every verb gives four equal transcripts", {
  ...SPELLINGS,
  ...AUTH,
  ...EVERY_VERB,
  ...MEMBERS,
});
