package process

import (
	"io/fs"
	"os"
	"slices"
	"syscall"
)

// GiveDirectory creates dir if needed, and makes id the owner of everything in it. It follows no
// link out of dir. Errors are left to the command that uses the directory: a read-only volume, for
// example, is good enough for verify.
func GiveDirectory(dir string, id int) {
	_ = os.MkdirAll(dir, 0o755)
	root, err := os.OpenRoot(dir)
	if err != nil {
		return
	}
	defer root.Close()
	_ = fs.WalkDir(root.FS(), ".", func(path string, _ fs.DirEntry, _ error) error {
		info, err := root.Lstat(path)
		if err == nil && int(info.Sys().(*syscall.Stat_t).Uid) != id {
			_ = root.Lchown(path, id, id)
		}
		return nil
	})
}

// BecomeUser switches a process of root to the user and group id, for good.
func BecomeUser(id int) error {
	// A container's standard streams are pipes of root, which the user could not open as /dev/stdout.
	for _, stream := range []*os.File{os.Stdin, os.Stdout, os.Stderr} {
		if info, err := stream.Stat(); err == nil && info.Mode()&fs.ModeNamedPipe != 0 {
			_ = stream.Chown(id, id)
		}
	}
	groups, err := syscall.Getgroups()
	if err != nil {
		return err
	}
	// Groups of `docker run --group-add` stay: they may give access to a key.
	if err := syscall.Setgroups(slices.DeleteFunc(groups, func(group int) bool { return group == 0 })); err != nil {
		return err
	}
	if err := syscall.Setgid(id); err != nil {
		return err
	}
	if err := syscall.Setuid(id); err != nil {
		return err
	}
	return ownProcFiles()
}
