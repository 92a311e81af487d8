// Package gateway tests the gateway of the real server from outside. It ships nothing.
//
// The official packages of OpenAI and Anthropic run against the mock @copilotkit/aimock on loopback,
// and internal/testkit/convtest checks every request that it gets. The tests that need only Go are in
// feature/gateway.
//
// TestModel calls a real model server: llama-server with a model that llama/tiny_model.py generates,
// or any provider that the environment names.
//
// After a change of package.json, run npm install --omit-lockfile-registry-resolved.
package gateway
