/** A file, and the flag that has named it. */
export interface NamedPath {
  readonly path: string;
  readonly flag: string;
}

export interface KeyPairPaths {
  readonly cert: NamedPath;
  readonly key: NamedPath;
}

export type TlsVersion = "TLSv1.2" | "TLSv1.3";

/** How the store secures its connections with clients, or those with members. */
export interface TlsSettings {
  /** Undefined: it has no certificate, and can only dial. */
  readonly own: KeyPairPaths | undefined;
  /** What it shows when it dials. */
  readonly dialing: KeyPairPaths | undefined;
  /** Undefined: those of the system. */
  readonly authorities: NamedPath | undefined;
  readonly revoked: NamedPath | undefined;
  /** Whoever connects must show a certificate that an authority has signed. */
  readonly requiresCertificate: boolean;
  /** Empty: any. */
  readonly allowedNames: readonly string[];
  readonly allowedHosts: readonly string[];
  /** That certificate must name the address that its holder connects from. */
  readonly checksAddress: boolean;
  /** Its common name counts as the user. */
  readonly namesUser: boolean;
  /** `own` is made at the first start, for these hosts. Then no certificate of a dialed member is checked. */
  readonly selfSigned: { readonly hosts: readonly string[]; readonly years: number } | undefined;
  readonly minVersion: TlsVersion;
  readonly maxVersion: TlsVersion;
  /** In OpenSSL's notation. Undefined: those of Node. */
  readonly ciphers: string | undefined;
}
