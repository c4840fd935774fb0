const RENEW_MS = 30 * 86_400_000;
/** A certificate that lasts only days is renewed by a program. It is late when no more than this share of its life is left. */
const RENEW_SHARE = 0.2;

/** Whether a certificate should have been renewed by now. */
export function isRenewalLate(
  { fromMs, toMs }: { readonly fromMs: number; readonly toMs: number },
  nowMs: number,
): boolean {
  return toMs - nowMs < Math.min(RENEW_MS, (toMs - fromMs) * RENEW_SHARE);
}
