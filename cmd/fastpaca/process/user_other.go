//go:build !linux

package process

func ownProcFiles() error { return nil }
