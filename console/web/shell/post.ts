import type { Problem } from "../../protocol/api.ts";

export type PostResult<Value> =
  { readonly ok: true; readonly value: Value } | { readonly ok: false; readonly problem: Problem };

const RESPONSE_MS_MAX = 120_000;
const NO_RESPONSE: Problem = {
  code: "failed",
  message: "No response from the console. The request may still have succeeded, so check before you retry.",
};

/** Never rejects. A caller that aborts the signal must ignore the result. */
export async function post<Value>(
  path: string,
  body: unknown,
  stop?: AbortSignal,
): Promise<PostResult<Value>> {
  try {
    const response = await fetch(path, {
      method: "POST",
      headers: { "content-type": "application/json" },
      body: JSON.stringify(body),
      signal: AbortSignal.any([AbortSignal.timeout(RESPONSE_MS_MAX), ...(stop ? [stop] : [])]),
    });
    if (response.ok) return { ok: true, value: await response.json() };
    return { ok: false, problem: (await problemIn(response)) ?? NO_RESPONSE };
  } catch {
    return { ok: false, problem: NO_RESPONSE };
  }
}

/** Undefined if the response came from a proxy instead of the console. */
export async function problemIn(response: Response): Promise<Problem | undefined> {
  const body = await response.json().catch(() => undefined);
  return typeof body?.code === "string" && typeof body.message === "string" ? body : undefined;
}
