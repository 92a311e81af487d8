// Package counts is the benchmark that gates every change. It runs fixed workloads on nodes without
// goroutines, clocks or disks, and compares allocations, calls to files and sockets, bytes written
// and Raft messages with testdata/counts.json. Turns also pass through the HTTP server, one at a
// time. Unlike times, counts do not depend on the machine. It ships nothing.
//
// TestRoundTrips runs three whole nodes in fake time, and has its counts in its own table.
// TestGatewayTurnAllocatesLittle runs one, and limits the bytes.
//
// After a deliberate change, record the new counts and give the reason in the commit message:
//
//	go test ./bench/counts -update
package counts
