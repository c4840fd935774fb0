import "./style/variables.css";
import "./style/elements.css";
import "./style/components.css";
import "./style/shell.css";
import { render } from "preact";
import { App } from "./shell/app.tsx";
import { logInBySecret } from "./shell/login.tsx";
import { reconnect, startStream } from "./shell/stream.ts";
import { VIEWS } from "./views.ts";

await logInBySecret();
// Pasting a secret link into an open tab doesn't reload the page.
addEventListener("hashchange", async () => (await logInBySecret()) && reconnect());
render(<App views={VIEWS} />, document.getElementById("app") ?? document.body);
startStream();
