import { suite, test } from "node:test";
import { typeReadmeCommands } from "./readme-commands.ts";
import { newUserShell, repositoryOfThisTree, TEST_TIMEOUT_MS } from "./user-shell.ts";

suite("npm install git+file://", () => {
  test("makes a package that does the main job as the README says", {
    timeout: TEST_TIMEOUT_MS,
  }, async () => {
    const shell = newUserShell();
    await shell.run("npm", "install", `git+file://${await repositoryOfThisTree(shell)}`);
    await typeReadmeCommands(shell);
  });
});
