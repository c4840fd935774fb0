// The only user of the X.509 library. The library is large, so import this file lazily.
import "reflect-metadata";
import { KeyObject, randomBytes, webcrypto } from "node:crypto";
import { isIP } from "node:net";
import {
  BasicConstraintsExtension,
  ExtendedKeyUsage,
  ExtendedKeyUsageExtension,
  PemConverter,
  SubjectAlternativeNameExtension,
  X509CertificateGenerator,
  X509Crl,
} from "@peculiar/x509";

const ALGORITHM = { name: "ECDSA", namedCurve: "P-256", hash: "SHA-256" };
const SERIAL_BYTES = 16;

/** The serial numbers in one DER CRL or any number of PEM CRLs. As in etcd, signatures and dates aren't checked. */
export function revokedSerials(bytes: Buffer): ReadonlySet<bigint> {
  const lists = bytes.includes("-----BEGIN")
    ? PemConverter.decode(bytes.toString("latin1"))
    : [new Uint8Array(bytes)];
  try {
    if (lists.length === 0) throw new Error("no complete PEM block found");
    const entries = lists.flatMap((list) => new X509Crl(list).entries);
    return new Set(entries.map(({ serialNumber }) => BigInt(`0x${serialNumber}`)));
  } catch (error) {
    throw new Error("it is not a valid certificate revocation list in DER or PEM", { cause: error });
  }
}

/** Generates a key and a self-signed certificate, both in PEM. */
export async function selfSigned(options: {
  readonly hosts: readonly string[];
  readonly notBefore: Date;
  readonly notAfter: Date;
}): Promise<{ readonly cert: string; readonly key: string }> {
  const { hosts, ...validity } = options;
  const keys = await webcrypto.subtle.generateKey(ALGORITHM, true, ["sign", "verify"]);
  const names = hosts.map((value) => ({
    type: isIP(value) === 0 ? ("dns" as const) : ("ip" as const),
    value,
  }));
  const certificate = await X509CertificateGenerator.createSelfSigned({
    ...validity,
    keys,
    name: "O=logstore",
    serialNumber: randomBytes(SERIAL_BYTES).toString("hex"),
    signingAlgorithm: ALGORITHM,
    extensions: [
      new BasicConstraintsExtension(true, undefined, true),
      new ExtendedKeyUsageExtension([ExtendedKeyUsage.serverAuth, ExtendedKeyUsage.clientAuth]),
      ...(names.length === 0 ? [] : [new SubjectAlternativeNameExtension(names)]),
    ],
  });
  const key = KeyObject.from(keys.privateKey).export({ type: "pkcs8", format: "pem" });
  return { cert: `${certificate.toString("pem")}\n`, key: key.toString() };
}
