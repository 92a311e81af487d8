// Package kinds runs each kind of chat through each way into the server, with default settings, and
// prints a table of what the provider received. Package internal/testkit/kinds has the chats and the rules.
//
//	make test-kinds                                 # this checkout
//	make test-kinds FASTPACA_BIN=/path/to/fastpaca  # another build, with this checkout's adapters
//	make test-kinds TESTFLAGS='-run Table/gateway/photos -seed 2'
//
// The files:
//
//	table_test.go     the tests, and the columns
//	chat_test.go      the user, who loads most of a history in bulk and takes turns where a window is full
//	model_test.go     the provider, which judges each request
//	cost_test.go      the node's memory and CPU in a turn
//	ways_test.go      the applications in Go: format windows and the gateway
//	adapters_test.go  the adapters, whose programs are in drivers/
//	examples_test.go  README's examples and the tutorials
//	programs_test.go  the processes of those two
package kinds
