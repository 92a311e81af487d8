// Package sizes takes chats at every limit of size through backups, exports and archives, against the binary. Each must
// come back byte for byte.
//
//	FASTPACA_TEST_ALL=1 go test ./e2e/sizes                    # a sample, on a small node
//	FASTPACA_TEST_ALL=1 go test ./e2e/sizes -all-sizes -seed 2 # as make test-long does
//
// chats_test.go generates the chats, ways_test.go has the test, and node_test.go the processes.
package sizes
