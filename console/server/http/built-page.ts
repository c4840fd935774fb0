import { readFileSync } from "node:fs";
import { errorCode } from "../../../base/errors.ts";
import { CommandFailed } from "../../../ctl/errors.ts";
import { builtPageFile, isCurrent } from "./page-sources.js";

/** What scripts/build/build-page.js makes of page/. */
export interface BuiltPage {
  /** Of the files that it was made of. */
  readonly digest: string;
  /** Their paths in the checkout. */
  readonly sources: readonly string[];
  /** The texts that are served, by their names. */
  readonly files: Readonly<Record<string, string>>;
}

/** The page of a clone. A bundle has its page inside, in place of this module. Throws CommandFailed. */
export function builtPage(): BuiltPage {
  const refuse = (what: string) => new CommandFailed(`the console's page ${what}. Run: npm run page`);
  try {
    const page: BuiltPage = JSON.parse(readFileSync(builtPageFile(), "utf8"));
    if (!isCurrent(page)) throw refuse("is older than its source");
    return page;
  } catch (error) {
    throw errorCode(error) === "ENOENT" ? refuse("is not built yet") : error;
  }
}
