//go:build !linux

package oneproc

func yieldCore() {}
