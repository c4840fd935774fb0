const RENEW_MS = 30 * 86_400_000;
/** Short-lived certificates are renewed automatically, and are overdue with this share of their lifetime left. */
const RENEW_SHARE = 0.2;

/** Whether a certificate should have been renewed by now. */
export function isRenewalLate(
  { fromMs, toMs }: { readonly fromMs: number; readonly toMs: number },
  nowMs: number,
): boolean {
  return toMs - nowMs < Math.min(RENEW_MS, (toMs - fromMs) * RENEW_SHARE);
}
