import { FIRST_PEER_URL } from "./side.ts";
import { inFormats, inHex, type Parts, usageErrors } from "./steps.ts";

/** These steps leave the stores without a quorum, so they must run last. */
export const MEMBERS: Parts = {
  members: [
    "member add two --peer-urls=$PEER7,$PEER8 --learner",
    ...inFormats("member list", ["simple", "json", "fields", "table"]),
    ...inHex("member list"),
    "member list --consistency s",
    "member add three --peer-urls=$PEER9 --learner",
    "member add three --peer-urls=$PEER7",
    `member add one --peer-urls=${FIRST_PEER_URL}`,
    "member promote 1234",
    "member promote $FIRST",
    `member update $ADDED --peer-urls=${FIRST_PEER_URL}`,
    "member update 1234 --peer-urls=$PEER9",
    "member remove $FIRST",
    "member remove 1234",
    "member remove $ADDED -w json --hex",
    "member remove $ADDED",
    "member add u --peer-urls=$PEER9 --learner -w json --hex",
    "member remove $ADDED",
    "member add v --peer-urls=ftp://v:1",
    "member add v --peer-urls=http://v",
    "move-leader 1234",
    ...inHex("alarm list"),
    ...inHex("endpoint status"),
  ],
  "usage errors of member and move-leader": usageErrors(
    ...["add", "add a http://a:1 HTTP://b:1", "add a", "update", "update $FIRST", "promote 1 2"].map(
      (more) => `member ${more}`,
    ),
    ...[
      "member remove",
      "member remove zz",
      "member remove 11111111111111111",
      "move-leader",
      "move-leader zz",
    ],
  ),
  // etcd changes the cluster version asynchronously.
  "a downgrade, which only etcd has": ["downgrade enable 3.6", "downgrade cancel"].map((line) => ({
    line,
    differs: "servers",
    same: (text) => text.replace(/version 3\.[67]/, "version <either>"),
  })),
  "a second voter": ["member add voter --peer-urls=$PEER10"],
};
