// Package inputs runs the sequences of package unusual through the HTTP handlers and the state
// machine, in one process and without a disk, and checks after every operation that
//
//   - nothing has panicked, and no response is a 5xx;
//   - the work of Apply and the memory that the state reports are linear in the size of the log;
//   - the state survives a restart: its snapshot loads;
//   - a replica that restarts after every operation, and moves old messages out of memory, returns
//     the same results and responses as one that does neither. Until a message has left memory,
//     their snapshots are equal too.
//
// To search more seeds than make test does, or to replay one with its requests:
//
//	go test ./jepsen/inputs -run TestSequences -first 1 -sequences 200000 -timeout 0
//	go test ./jepsen/inputs -run TestSequences -first 42 -sequences 1 -v
//
// make test-long runs 200 sequences here. Others run in shard/state, in the simulation and against the
// real binary. Each takes about 70 ms on one core. FuzzSequence searches further. Add what either
// finds to testdata/faults.txt.
//
// Two more checks keep the work bounded. Below Apply and in the selector, cmd/lint wants a comment
// that starts with "Bounded" on each loop without a condition. Package lineartest fails a test if a
// statement runs quadratically often as its input grows: add large inputs to testdata/large.txt.
package inputs
