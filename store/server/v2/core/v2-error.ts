import { CodedError } from "../../../../base/errors.ts";

/** Code, HTTP status and message of each error in etcd 3.4. Clients match on all three. */
export const V2_ERRORS = {
  KeyNotFound: [100, 404, "Key not found"],
  CompareFailed: [101, 412, "Compare failed"],
  NotFile: [102, 403, "Not a file"],
  NotDirectory: [104, 400, "Not a directory"],
  KeyExists: [105, 412, "Key already exists"],
  RootReadOnly: [107, 400, "Root is read only"],
  NotEmpty: [108, 403, "Directory not empty"],
  Unauthorized: [110, 401, "The request requires user authentication"],
  PrevValueRequired: [201, 400, "PrevValue is Required in POST form"],
  BadTtl: [202, 400, "The given TTL in POST form is not a number"],
  BadIndex: [203, 400, "The given index in POST form is not a number"],
  BadField: [209, 400, "Invalid field"],
  BadForm: [210, 400, "Invalid POST form"],
  RefreshWithValue: [211, 400, "Value provided on refresh"],
  RefreshWithoutTtl: [212, 400, "A TTL must be provided on refresh"],
  Internal: [300, 500, "Raft Internal Error"],
  HistoryCleared: [401, 400, "The event in requested index is outdated and cleared"],
} as const satisfies Record<string, readonly [number, number, string]>;

export class V2Error extends CodedError<keyof typeof V2_ERRORS> {
  override readonly name = "V2Error";
  /** The response's `cause` field, as a Latin-1 byte string. */
  readonly detail: string;
  /** The revision at which the tree was read, or 0 if it wasn't. */
  readonly index: number;

  constructor(code: keyof typeof V2_ERRORS, detail: string, index = 0) {
    super(code, V2_ERRORS[code][2]);
    this.detail = detail;
    this.index = index;
  }
}
