const SECRET_NAME = /passw(or)?d|secret|token$|(api|access|private)[_-]?key|^auth$|authorization|credential/i;
/** A URL with a password, or the value of an Authorization header. */
const SECRET_VALUE = /:\/\/[^\s/@:]*:[^\s/@]+@|^(Bearer|Basic) \S{8,}$/;
const MASK = /^[[<(*_]*(?:redacted|masked|hidden|filtered|removed|censored|scrubbed|[*x#-]*)[\]>)*_]*$/i;

/** Whether a value is a placeholder for a secret, such as `[REDACTED]`, `***` or the empty string. */
export function isMask(value: unknown): boolean {
  return typeof value === "string" && MASK.test(value);
}

/** Whether a field, header or variable with this name is likely to hold a secret. */
export function isSecretName(name: string): boolean {
  return SECRET_NAME.test(name);
}

export function isSecretValue(text: string): boolean {
  return SECRET_VALUE.test(text);
}
