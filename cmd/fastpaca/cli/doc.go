// Package cli has the commands for people who look into conversations, such as ls, show, append
// and rm, and completion for shells.
package cli
