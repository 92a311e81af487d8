// Package transport runs the cases in cases.json against a client. The Go, TypeScript and Python
// clients share them, so that all three treat TLS, proxies, redirects and broken responses alike.
//
// A client takes part through a driver program. The driver builds a client from the environment
// alone (FASTPACA_ADDR, FASTPACA_API_KEY, the proxy variables, SSL_CERT_FILE), and gets three
// arguments: a call (append, delete, purge or window), a timeout in milliseconds, and a number of clients.
// With one new client after the other, it makes that call on the context "c". It then prints "ok" or
// "error: MESSAGE", and exits with 0.
//
// All servers are mocks on loopback.
package transport
