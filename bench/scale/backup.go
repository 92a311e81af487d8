package main

import (
	"fmt"
	"os"
	"os/exec"
	"syscall"

	"github.com/fastpaca/context-store/internal/testkit/proc"
)

func (b *bench) backup() error {
	n, err := b.start()
	if err != nil {
		return err
	}
	defer n.Kill()
	target, err := os.MkdirTemp(b.dir, "backup")
	if err != nil {
		return err
	}
	defer os.RemoveAll(target)
	command := exec.Command(b.binary, "backup", target, "--addr", n.Addr.String())
	err = b.printUsage("backup", n, func() error {
		if output, err := command.CombinedOutput(); err != nil {
			return fmt.Errorf("%w: %s", err, output)
		}
		return nil
	})
	if err != nil {
		return err
	}
	size, err := proc.Size(target)
	if err != nil {
		return err
	}
	ended := command.ProcessState
	peakKiB := ended.SysUsage().(*syscall.Rusage).Maxrss
	b.print("backup: CPU of the command, s", (ended.UserTime() + ended.SystemTime()).Seconds())
	b.print("backup: peak memory of the command, MB", megabytes(peakKiB<<10))
	b.print("backup: size, MB", megabytes(size))
	return nil
}
