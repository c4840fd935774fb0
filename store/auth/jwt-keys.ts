import { createPrivateKey, createPublicKey, createSecretKey, type KeyObject } from "node:crypto";
import { readFile } from "node:fs/promises";
import { CodedError, errorMessage } from "../../base/errors.ts";

export interface JwtKeyFiles {
  /** The JWT `alg`, such as `RS256`. */
  readonly method: string;
  readonly privateKeyFile: string | undefined;
  readonly publicKeyFile: string | undefined;
}

export interface JwtKeys {
  readonly method: string;
  /** Undefined if this member can only verify tokens. */
  readonly signing: KeyObject | undefined;
  readonly verifying: KeyObject;
}

/** Reads the keys and validates them for the method. Throws CodedError EAUTHTOKEN. */
export async function readJwtKeys(files: JwtKeyFiles): Promise<JwtKeys> {
  try {
    const keys = await keysOf(files);
    await validateKeys(keys);
    return keys;
  } catch (error) {
    const names = [files.privateKeyFile, files.publicKeyFile]
      .filter((name) => name !== undefined)
      .join(" and ");
    const message = `Cannot use ${names} for --auth-token with ${files.method}: ${errorMessage(error)}`;
    throw new CodedError("EAUTHTOKEN", message, { cause: error });
  }
}

async function keysOf({ method, privateKeyFile, publicKeyFile }: JwtKeyFiles): Promise<JwtKeys> {
  const secret = privateKeyFile === undefined ? undefined : await readFile(privateKeyFile);
  if (method.startsWith("HS")) {
    if (secret === undefined || secret.length === 0) throw new Error("priv-key has no secret");
    const key = createSecretKey(secret);
    return { method, signing: key, verifying: key };
  }
  const signing = secret && createPrivateKey(secret);
  const given = publicKeyFile === undefined ? undefined : createPublicKey(await readFile(publicKeyFile));
  const verifying = signing === undefined ? given : createPublicKey(signing);
  if (verifying === undefined) throw new Error("there is no key");
  if (given?.equals(verifying) === false)
    throw new Error("the public key does not belong to the private one");
  return { method, signing, verifying };
}

/** Verifies a dummy token, so that a key of the wrong type or size fails at startup and not at the first login. */
async function validateKeys({ method, verifying }: JwtKeys): Promise<void> {
  const { compactVerify, errors } = await import("jose");
  const unsigned = `${Buffer.from(JSON.stringify({ alg: method })).toString("base64url")}.e30.AAAA`;
  await compactVerify(unsigned, verifying).catch((error: unknown) => {
    if (!(error instanceof errors.JWSSignatureVerificationFailed)) throw error;
  });
}
