package proc

import (
	"context"
	"errors"
	"syscall"
	"time"
)

// Stutter freezes and resumes the children together until ctx ends or one of them exits.
// It leaves none of them frozen.
func Stutter(ctx context.Context, frozen, running time.Duration, children ...*Child) error {
	for ctx.Err() == nil {
		stopErr := signalAll(children, syscall.SIGSTOP)
		time.Sleep(frozen)
		resumeErr := signalAll(children, syscall.SIGCONT)
		if err := errors.Join(stopErr, resumeErr); err != nil {
			return err
		}
		time.Sleep(running)
	}
	return nil
}

func signalAll(children []*Child, signal syscall.Signal) error {
	var errs []error
	for _, child := range children {
		errs = append(errs, child.Signal(signal))
	}
	return errors.Join(errs...)
}
