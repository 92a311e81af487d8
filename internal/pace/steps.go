package pace

import (
	"io"
	"iter"
	"slices"
)

// StepBytes is the most that background work reads, writes, compresses or hashes before it may rest.
// The slowest of these, zstd, takes about a Slice for it. A copy or a CRC in memory is over ten times
// as fast, and takes a whole message at once. So does a read into the cache of large messages, since
// a request may wait for it.
const StepBytes = 128 << 10

// Stepper is called after each step of background work, and may rest; usually it is Job.Yield.
// Requests use a nil Stepper, whose methods do all work at once.
type Stepper func()

// StepperOf returns the Stepper of a paced file or file system, and nil for any other.
func StepperOf(file any) Stepper {
	if paced, ok := file.(interface{ Step() }); ok {
		return paced.Step
	}
	return nil
}

// Step ends a step.
func (s Stepper) Step() {
	if s != nil {
		s()
	}
}

// Split yields b in parts of at most StepBytes, and ends a step after each.
func (s Stepper) Split(b []byte) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for part := range slices.Chunk(b, StepBytes) {
			if !yield(part) {
				return
			}
			s.Step()
		}
	}
}

// ReadAt is r.ReadAt in steps.
func (s Stepper) ReadAt(r io.ReaderAt, p []byte, off int64) (int, error) {
	return s.transfer(r.ReadAt, p, off)
}

// WriteAt is w.WriteAt in steps.
func (s Stepper) WriteAt(w io.WriterAt, p []byte, off int64) (int, error) {
	return s.transfer(w.WriteAt, p, off)
}

func (s Stepper) transfer(call func([]byte, int64) (int, error), p []byte, off int64) (int, error) {
	if s == nil {
		return call(p, off)
	}
	done := 0
	for part := range s.Split(p) {
		n, err := call(part, off+int64(done))
		done += n
		if err != nil {
			return done, err
		}
	}
	return done, nil
}
