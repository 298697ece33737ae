// The client for VS Code. It starts divvy lsp, which implements all features.
"use strict";

const { execFile } = require("node:child_process");
const os = require("node:os");
const { promisify } = require("node:util");
const vscode = require("vscode");
const { LanguageClient } = require("vscode-languageclient/node");

// If Grafana's extension is installed, *.alloy files have its language, grafana-alloy.
const documentSelector = ["alloy", "grafana-alloy"].flatMap((language) => [
  { language, scheme: "file" },
  { language, scheme: "untitled" },
]);

let client;

// Starts and stops are chained, so that two changes of the settings cannot leave two servers.
let lastAction = Promise.resolve();

function enqueue(action) {
  lastAction = lastAction.then(action).catch(console.error);
  return lastAction;
}

function activate(context) {
  const options = {
    documentSelector,
    outputChannel: vscode.window.createOutputChannel("divvy", { log: true }),
    synchronize: { fileEvents: vscode.workspace.createFileSystemWatcher("**/*.alloy") },
  };
  context.subscriptions.push(options.outputChannel, options.synchronize.fileEvents);

  const restart = () => {
    enqueue(stopServer);
    enqueue(() => startServer(options));
  };
  const restartIfAffected = (change) => {
    if (change.affectsConfiguration("divvy")) {
      restart();
    }
  };
  context.subscriptions.push(vscode.workspace.onDidChangeConfiguration(restartIfAffected));

  restart();
}

function deactivate() {
  return enqueue(stopServer);
}

async function startServer(options) {
  const settings = vscode.workspace.getConfiguration("divvy");
  const server = {
    command: settings.get("path"),
    args: ["lsp", ...settings.get("arguments")],
  };

  // The library would retry a wrong path or flag, and then report only a closed connection.
  // The check runs outside the workspace, so that a relative path cannot name a program in it.
  try {
    await promisify(execFile)(server.command, [...server.args, "--help"], { cwd: os.homedir() });
  } catch (error) {
    showStartError(server.command, error);
    return;
  }

  client = new LanguageClient("divvy", "divvy", server, options);
  await client.start();
}

async function stopServer() {
  const running = client;
  client = undefined;
  await running?.dispose();
}

async function showStartError(command, error) {
  let message = `Cannot start divvy lsp: ${error.stderr || error.message}`;
  if (error.code === "ENOENT") {
    message = `Cannot find "${command}". Install divvy in your PATH, or set divvy.path to its absolute path.`;
  }

  const choice = await vscode.window.showErrorMessage(message, "Open Settings");
  if (choice) {
    await vscode.commands.executeCommand("workbench.action.openSettings", "divvy.");
  }
}

module.exports = { activate, deactivate };
