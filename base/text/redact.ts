/** Keeps secrets out of error messages. The input is usually malformed, so nothing here relies on a URL parser. */

const MASK = "***";
/** `password: x`, `token=x`. A missing space, comma or line break makes this part of a neighbouring value. */
const ASSIGNMENT = /((?:password|passwd|secret|token)\w*["']?[\s:=]+)\S.*/is;
const SCHEME = /^\W*[a-z][a-z0-9+.-]*:\/\//i;
/** `user:pass`, but not `host:2379`, `fe80::1` or `C:\logs`. A comma or `#` in a password cuts off the `@host` part. */
const USER_AND_PASSWORD = /^([^:/[\s]+:)(?!\d{1,5}\b|[:\\]).+/s;

/** Masks everything in a flag's, variable's or option's value that may be a credential. */
export function redactValue(value: string): string {
  const text = value.replace(ASSIGNMENT, `$1${MASK}`);
  if (/^(?:\/|unixs?:)/.test(text)) return text;
  const [scheme = ""] = SCHEME.exec(text) ?? [];
  // Either the password has a `?` in it, or the query has an `@`.
  if (/\?.*@/s.test(text)) return scheme + MASK;
  const rest = text
    .slice(scheme.length)
    .replace(/^.+@/s, `${MASK}@`)
    .replace(/\?.*=.*/s, `?${MASK}`);
  return scheme + rest.replace(USER_AND_PASSWORD, `$1${MASK}`);
}

/** Cuts an unknown key, flag or variable name where a value may begin: `password:hunter2` becomes `password:***`. */
export function redactName(name: string): string {
  return name.replace(ASSIGNMENT, `$1${MASK}`).replace(/([\s:=]).+/s, `$1${MASK}`);
}

/** Masks the credentials of every URL in a finished message. All three programs pass their errors through this. */
export function redactUrls(message: string): string {
  return message
    .replace(/:\/\/[^\s/]\S{0,2048}@/g, `://${MASK}@`)
    .replace(/(?<!unixs?)(:\/\/[\w.-]+:)(?!\d{1,5}\b|port\b|PORT\b)[^\s"]+/g, `$1${MASK}`);
}

/** Masks `--user=root:hunter2` and `--password=hunter2` in a message that quotes them as another flag's value. */
export function redactLoginFlags(message: string): string {
  return message.replace(/(user=[^\s:]*:|password=|--password(?=\w))[^\s'"]+/g, `$1${MASK}`);
}

/** Commander quotes an unknown command, which may be `root:hunter2`, or a password that belongs to the login flag before it. */
export function redactCommandError(message: string, { hasLogin }: { readonly hasLogin: boolean }): string {
  return message.replace(/(?<=unknown command ').*(?=')/, (word) => (hasLogin ? MASK : redactName(word)));
}

/** Commander quotes an unknown option with its value: `unknown option '--pasword=hunter2'`, `unknown option '-uroot:hunter2'`. */
export function redactOptionError(message: string): string {
  return message.replace(/(?<=unknown option ')(?:(-[^-]).+|(.*))(?=')/, (_, short, long) =>
    short === undefined ? redactName(long) : short + MASK,
  );
}
