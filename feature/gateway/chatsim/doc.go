// Package chatsim simulates chat clients against a whole node in fake time. It has only tests.
//
// A seed selects a kind of client, a mode and a protocol, and then the actions of a user and of a back
// end. The simulation keeps the conversation that the user sees. After each request it compares that
// with what the model has read and what the store has.
//
// Each text has a unique mark such as [q3], so all comparisons are between lists of marks.
// testdata/failures.txt lists the checks that each chat fails. Any other failure fails the test, and so
// does a listed one that is gone.
//
//	go test ./feature/gateway/chatsim -v -seed 42   # replay one chat, and print its requests
//	go test ./feature/gateway/chatsim -v -update    # rewrite the table; with -short only its first seeds
//
// make searches runs 4,320 seeds. For those beyond the first 1,188, the table lists only failures without a
// known cause, and -seeds 4320 -update rewrites those too.
package chatsim
