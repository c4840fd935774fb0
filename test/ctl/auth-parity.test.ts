import { after, before, suite, test } from "node:test";
import { inFormats, type Step, TwoTools, wrong } from "./two-tools.ts";

const ROOT = "--user root:secret";

/** Each part goes on with what those before it have made. */
const TOUR: Readonly<Record<string, readonly Step[]>> = {
  "an empty store": [
    ...inFormats("auth status", ["simple", "json", "protobuf"]),
    ...inFormats("user list", ["simple", "json", "protobuf"]),
    ...inFormats("role list"),
    "auth enable",
    "auth disable",
  ],
  roles: [
    ...["simple", "json", "fields", "protobuf"].map((format) => `role add ${format} -w ${format}`),
    "role add simple",
    "role add ''",
    ...inFormats("role get simple"),
    "role grant-permission simple read a",
    "role grant-permission simple WRITE b d -w json",
    "role grant-permission simple readwrite p/ --prefix -w fields",
    "role grant-permission simple read x --from-key",
    // The end of this prefix is no UTF-8.
    "role grant-permission simple read ÿ --prefix",
    "role grant-permission simple read '' --prefix",
    "role grant-permission simple write ''",
    "role grant-permission simple read z a",
    "role grant-permission nobody read a",
    ...inFormats("role get simple"),
    "role get simple --hex",
    "role get simple --hex -w fields",
    "role get simple --hex -w json",
    ...inFormats("role list"),
    "role revoke-permission simple a",
    "role revoke-permission simple a",
    "role revoke-permission simple b d",
    "role revoke-permission simple x --from-key",
    "role revoke-permission simple ÿ --prefix",
    "role revoke-permission simple '' --from-key",
    "role revoke-permission simple '' -w json",
    "role delete protobuf",
    "role delete protobuf",
    "role delete fields -w fields",
    "role get nobody",
  ],
  users: [
    "user add ann:with:colon",
    "user add ann:again",
    "user add b:ob --new-user-password --hex -w json",
    "user add cert --no-password -w fields",
    { line: "user add piped --interactive=false", stdin: "  from-pipe\nmore\n" },
    { line: "user add asked", stdin: " two words \r\ntwo words" },
    { line: "user add never", stdin: "one\nother\n", code: 2 },
    { line: "user add never", stdin: "\n", code: 2 },
    "user grant-role ann simple",
    "user grant-role ann json -w json",
    "user grant-role ann nobody",
    "user grant-role nobody simple",
    ...inFormats("user get ann", ["simple", "json", "protobuf"]),
    ...inFormats("user get ann --detail"),
    "user get cert",
    "user get cert --detail",
    "user get nobody --detail",
    ...inFormats("user list", ["simple", "json", "protobuf"]),
    "user revoke-role ann json",
    "user revoke-role ann json",
    "user delete cert",
    "user delete cert",
  ],
  logins: [
    "user add root:secret",
    "auth enable",
    "auth enable",
    "user list",
    `auth status ${ROOT}`,
    `auth status -w json ${ROOT}`,
    `user get root --detail ${ROOT}`,
    "put p/1 v --user ann:with:colon",
    "put q v --user ann:with:colon",
    "role add mine --user ann:with:colon",
    "user get b:ob --user b:ob --password=--hex",
    "user get piped --user piped:from-pipe",
    { line: "user get asked --user asked", stdin: "two words\n" },
    { line: "user get ann --user ann:wrong", code: 1 },
    { line: "txn --user root", stdin: "secret\n\nget p/1\n\n\n" },
    { line: "user passwd ann --user root", stdin: "new\nnew\nsecret\n" },
    "get p/1 --user ann:new",
    { line: `user passwd ann --interactive=false -w json ${ROOT}`, stdin: "newer\n" },
    "get p/1 --user ann:newer",
    "defrag --user ann:newer",
    `defrag ${ROOT}`,
    `user delete root ${ROOT}`,
    `user revoke-role root root ${ROOT}`,
    `auth disable ${ROOT}`,
    `auth status ${ROOT}`,
  ],
  "wrong usage": wrong(
    ...["enable", "disable", "status"].map((verb) => `auth ${verb} more`),
    ...["add", "delete", "get", "passwd", "grant-role a", "revoke-role a", "list a", "add a b"].map(
      (verb) => `user ${verb}`,
    ),
    ...["add", "delete", "get", "list a", "grant-permission a read", "revoke-permission a"].map(
      (verb) => `role ${verb}`,
    ),
    "user add :password",
    "role grant-permission simple all a",
    "role grant-permission simple read a b --prefix",
    "role grant-permission simple read a b --from-key",
    "role grant-permission simple read a --prefix --from-key",
    "role revoke-permission simple '' --prefix --from-key",
    "auth status -w fields",
    "user get ann -w fields",
    "user list -w fields",
    "role list -w table",
  ),
};

suite("logctl manages users and roles as etcdctl does", () => {
  let tools: TwoTools;
  before(async () => {
    tools = await TwoTools.start();
  });
  after(() => tools[Symbol.asyncDispose]());

  for (const [name, steps] of Object.entries(TOUR)) test(name, () => tools.compare(steps));
});
