import { hash, randomBytes, timingSafeEqual } from "node:crypto";

export function newSecret(): string {
  return randomBytes(32).toString("base64url");
}

/** Compares the secret's SHA-256 with `hex` in constant time. */
export function hasHash(secret: string, { hex }: { readonly hex: string }): boolean {
  const [shown, wanted] = [hash("sha256", secret, "buffer"), Buffer.from(hex, "hex")];
  return wanted.length === shown.length && timingSafeEqual(wanted, shown);
}
