// Package streams follows a conversation with the libraries that programs use for WebSockets and
// Server-Sent Events, while the server is killed and started again. Each has to give every message
// once, in order.
//
// With -silence 100s (make silence) nobody writes for so long: no connection may end of it.
package streams
