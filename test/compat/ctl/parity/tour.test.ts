import { EVERY_VERB } from "./every-verb.ts";
import { tour } from "./four-transcripts.ts";
import { LOGINS } from "./logins.ts";
import { MEMBERS } from "./members.ts";
import { SPELLINGS } from "./spellings.ts";

tour("the tour of every verb gives four equal transcripts", {
  ...SPELLINGS,
  ...LOGINS,
  ...EVERY_VERB,
  ...MEMBERS,
});
