// Package agents tests the gateway with clients that keep their own history. It ships nothing.
//
// It runs the recipes of docs/gateway-recipes.md with the AI SDK, LangChain, pi, Codex and Claude Code
// against a mock provider on loopback. Claude Code is not open source, so it has a package.json of its own.
//
// pi depends on the SDKs of Bedrock and Google, which it loads only for those providers.
// To shorten the installation, package.json replaces them with a small package.
//
// After a change of package.json, run npm install --omit-lockfile-registry-resolved.
package agents
