// Package cli has the commands for people who look into conversations, such as ls, show, append
// and rm. It also has help, hints for misspelt commands, and completion for shells.
//
// The commands are a table over the standard flag package, which takes -addr as well as --addr, as
// the operator's commands always have.
package cli
