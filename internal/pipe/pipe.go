// Package pipe recognizes files that can be read only once. Secret tools hand over a value in a
// named pipe, of which a second open waits forever for a writer.
package pipe

import "os"

// Is reports whether path is a pipe, or a device such as a terminal. It does not open the file.
// It is false for a missing file, a directory and /dev/null, since reading those never waits.
func Is(path string) bool {
	info, err := os.Stat(path)
	if err != nil || path == os.DevNull {
		return false
	}
	return !info.Mode().IsRegular() && !info.IsDir()
}
