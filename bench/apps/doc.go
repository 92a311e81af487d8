// Package apps builds and runs the applications of the benchmark of turns. The directories go,
// typescript and python have the same application in three languages:
//
//	app STORE ADDRESS
//
// For each turn, it stores new messages, gets the window, and serializes a request for the provider.
// It reads one Batch as a line of JSON, takes those turns one at a time, and prints a Result as a
// line of JSON. It ends with its input. STORE is one of:
//
//   - redis: counts each new message once, and stores the count beside the message. It pipelines RPUSH
//     with LRANGE, cuts at a whole step, and parses only the messages that it sends.
//   - kept: the same with the window kept in the process. The length that RPUSH returns shows that no
//     other process has written, so it reads nothing.
//   - fastpaca: the method turn of our client.
//   - node-fetch: the same with nodeFetch(), in TypeScript.
//   - gateway: sends only its new messages to our gateway, in Python with the SDK.
//
// With two more arguments, the Python application also calls the model through OpenAI's SDK:
//
//	app STORE ADDRESS messages|extra_body BASE_URL
//
// The rivals are what a careful author would write, with the fastest common libraries of each
// language. A change must not make them slower.
//
// frameworks.go describes the applications of the benchmark of adapters.
package apps
