// Package macos has the system calls that only macOS can run. Elsewhere its functions return 0.
//
// It imports little, so that make test-mac cross-compiles it quickly.
package macos
