import { useEffect, useRef, useState } from "preact/hooks";
import { LOGIN_PATH, LOGOUT_PATH, type Login, type Problem } from "../../protocol/api.ts";
import { Notice } from "../components/basic.tsx";
import { post } from "./post.ts";
import { header, reconnect } from "./stream.ts";

export function LoginForm() {
  const [state, setState] = useState<{ isBusy?: boolean; problem?: Problem }>({});
  const [user, password] = [useRef<HTMLInputElement>(null), useRef<HTMLInputElement>(null)];
  useEffect(() => user.current?.focus(), [user]);
  const submit = async (event: Event) => {
    event.preventDefault();
    if (state.isBusy) return;
    setState({ isBusy: true });
    const login = {
      user: user.current?.value ?? "",
      password: password.current?.value ?? "",
    } satisfies Login;
    const result = await post(LOGIN_PATH, login);
    setState(result.ok ? {} : { problem: result.problem });
    if (!result.ok) password.current?.select();
    // The page still holds the previous user's data.
    else if (header.value !== undefined && header.value.user !== login.user) location.reload();
    else reconnect();
  };
  return (
    <form class="login card stack" onSubmit={submit}>
      <div>
        <h1>Log in</h1>
        <p class="muted">Use your store credentials. You have the same permissions here as in logctl.</p>
      </div>
      <label class="field">
        User
        <input ref={user} name="user" autocomplete="username" autocapitalize="none" required />
      </label>
      <label class="field">
        Password
        <input ref={password} name="password" type="password" autocomplete="current-password" required />
      </label>
      {state.problem && <Notice tone="bad" title={state.problem.message} isAlert />}
      <button type="submit" class="primary">
        {state.isBusy ? "Logging in…" : "Log in"}
      </button>
    </form>
  );
}

/** Also removes the secret from the URL and the browser's history. Returns false if the URL has no secret. */
export async function logInBySecret(): Promise<boolean> {
  const secret = /^#secret=(.+)$/.exec(location.hash)?.[1];
  if (secret === undefined) return false;
  history.replaceState(null, "", "#/fleet");
  await post(LOGIN_PATH, { secret } satisfies Login);
  return true;
}

/** Reloads the page to clear the user's data from it. */
export async function logOut(): Promise<void> {
  await post(LOGOUT_PATH, {});
  location.reload();
}
