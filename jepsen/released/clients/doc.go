// Package clients checks that the Go, TypeScript and Python clients keep the public API of each
// release, and generates their reference in the manual. It ships nothing.
//
// A lister per language prints the API as lines, such as "Client.context has argument 0". Every
// line that was recorded for a release must still be printed. The exception is a line of the form
// "NAME requires A B", which lists what a caller must pass: that list may shrink, but not grow.
package clients
