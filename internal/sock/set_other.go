//go:build !linux

package sock

import "errors"

// Set is a set of sockets on Linux. Elsewhere there is none.
type Set struct{}

// NewSet returns an error.
func NewSet() (*Set, error) { return nil, errors.ErrUnsupported }

// Add does nothing, as all of these methods.
func (s *Set) Add(uintptr) error { return errors.ErrUnsupported }

// Remove is Set.Remove.
func (s *Set) Remove(uintptr) error { return errors.ErrUnsupported }

// Wait is Set.Wait.
func (s *Set) Wait() error { return errors.ErrUnsupported }

// More is Set.More.
func (s *Set) More() int { return 0 }

// At is Set.At.
func (s *Set) At(int) (fd uintptr, ended bool) { return 0, false }

// Close is Set.Close.
func (s *Set) Close() error { return nil }

// Supported says that the server reads and writes its sockets through this package.
const Supported = false
