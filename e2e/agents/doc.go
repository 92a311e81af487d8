// Package agents tests the gateway with clients that keep their own history. It ships nothing.
//
// It runs the recipes of docs/gateway-recipes.md with the AI SDK, LangChain, pi and Codex against a
// strict mock provider on loopback.
//
// pi depends on the SDKs of Bedrock, Google and Mistral, which it loads only for those providers.
// To shorten the installation, package.json replaces them with a small package.
//
// After a change of package.json, run npm install --omit-lockfile-registry-resolved.
package agents
