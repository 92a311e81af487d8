// Package jepsen tests the program rather than its packages: real processes, real disks, real signals.
//
// So far it holds what one node promises (single_test.go and its neighbours); clusters, partitions and the
// checkers over their histories build on it.
//
// For faults on real processes, a seed reproduces the load but not the timing. To try more
// histories of a lost and restored store:
//
//	FASTPACA_TEST_ALL=1 go test ./jepsen -run TestPromotionAgainstModel -first 2 -disasters 20
package jepsen
