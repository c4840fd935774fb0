import { suite, test } from "node:test";
import { typeReadmeCommands } from "./readme-commands.ts";
import { newUserShell, repositoryOfThisTree, TEST_TIMEOUT_MS } from "./user-shell.ts";

suite("npm install git+file://", () => {
  test("installs a package on which the README's commands work", {
    timeout: TEST_TIMEOUT_MS,
  }, async () => {
    const shell = newUserShell();
    await shell.run("npm", "install", `git+file://${await repositoryOfThisTree(shell)}`);
    await typeReadmeCommands(shell);
  });
});
