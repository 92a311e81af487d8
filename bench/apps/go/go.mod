// The Go application of the benchmark of turns. It has a module of its own, so that the server does
// not depend on a client of Redis.
module github.com/fastpaca/context-store/bench/apps/go

go 1.27.0

require (
	github.com/fastpaca/context-store v0.0.0
	github.com/redis/go-redis/v9 v9.24.1
	github.com/tiktoken-go/tokenizer v0.10.0
)

require (
	github.com/cespare/xxhash/v2 v2.3.0 // indirect
	github.com/dlclark/regexp2/v2 v2.5.1 // indirect
	go.uber.org/atomic v1.12.0 // indirect
	golang.org/x/sys v0.51.0 // indirect
)

replace github.com/fastpaca/context-store => ../../..
