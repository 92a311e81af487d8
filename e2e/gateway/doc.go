// Package gateway tests the gateway of the real server from outside. It ships nothing.
//
// Most tests speak HTTP to a scripted upstream, and need only Go. Those of the SDK suite run the
// official packages of OpenAI and Anthropic against the mock @copilotkit/aimock. Both upstreams are
// on loopback, and internal/convtest checks every request that they get.
//
// TestModel calls a real model server: llama-server with a model that llama/tiny_model.py generates,
// or any provider that the environment names.
//
// After a change of package.json, run npm install --omit-lockfile-registry-resolved.
package gateway
