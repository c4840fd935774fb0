/** A path and the flag that set it. */
export interface NamedPath {
  readonly path: string;
  readonly flag: string;
}

export interface KeyPairPaths {
  readonly cert: NamedPath;
  readonly key: NamedPath;
}

export type TlsVersion = "TLSv1.2" | "TLSv1.3";

/** The store's TLS settings for one side: clients or peers. */
export interface TlsSettings {
  /** The server certificate. Without one, TLS is only available for outgoing connections. */
  readonly own: KeyPairPaths | undefined;
  /** The client certificate for outgoing connections. */
  readonly dialing: KeyPairPaths | undefined;
  /** Undefined: the system's CAs. */
  readonly ca: NamedPath | undefined;
  readonly crl: NamedPath | undefined;
  /** Incoming connections must present a certificate signed by a trusted CA. */
  readonly requiresCertificate: boolean;
  /** Allowed common names. Empty: any. */
  readonly allowedNames: readonly string[];
  readonly allowedHosts: readonly string[];
  /** The client certificate must match the address that the connection comes from. */
  readonly checksAddress: boolean;
  /** The client certificate's common name is the user name. */
  readonly namesUser: boolean;
  /** Auto-TLS: `own` is generated for these hosts at first start, and dialed peers are not verified. */
  readonly selfSigned: { readonly hosts: readonly string[]; readonly years: number } | undefined;
  readonly minVersion: TlsVersion;
  readonly maxVersion: TlsVersion;
  /** An OpenSSL cipher list. Undefined: Node's default. */
  readonly ciphers: string | undefined;
}
