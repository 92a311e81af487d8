// Package agents tests the gateway with clients that keep their own history. It ships nothing.
//
// The differential test needs only Go: seeded clients send each request to a strict mock provider,
// and again through the gateway. The SDK suite runs the recipes of docs/gateway-recipes.md with the
// AI SDK, LangChain, pi and Codex against the same mock, on loopback.
//
//	go test ./e2e/agents -run TestDifferential -first 100 -seeds 200
//	go test ./e2e/agents -run TestDifferential -seeds 10 -restarts
//
// pi depends on the SDKs of Bedrock, Google and Mistral, which it loads only for those providers.
// To shorten the installation, package.json replaces them with a small package.
//
// After a change of package.json, run npm install --omit-lockfile-registry-resolved.
package agents
