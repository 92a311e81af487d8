package node

import (
	"errors"
	"fmt"
	"syscall"
)

// withDiskRemedy adds the remedy to an error that ends the node, if its cause is a full disk. The log
// reserves space by writing ahead, which a copy-on-write file system does not honor.
func withDiskRemedy(err error) error {
	if !errors.Is(err, syscall.ENOSPC) && !errors.Is(err, syscall.EDQUOT) {
		return err
	}
	return fmt.Errorf("%w; acknowledged writes are safe: enlarge the disk or free space outside the data directory, and start the node again; "+
		"on btrfs, chattr +C on an empty data directory prevents this exit (docs/troubleshooting.md#disk-full)", err)
}
