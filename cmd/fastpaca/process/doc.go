// Package process sets up the memory, the garbage collector and the timers of the server's process.
package process
