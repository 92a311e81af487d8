package found

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
)

// identityCopy holds the same bytes as identityFile. No other file has the identity, and no backup
// does, so the loss of that one small file would otherwise cost the directory. A node never starts
// from the copy: it may be one step behind, and that step may be a promise to another node.
const identityCopy = identityFile + ".copy"

const lostIdentityAdvice = "replace it with " + identityCopy + ", as fastpaca rescue does, or restore it from a backup of the directory"

var errOtherVersion = errors.New("it was written by another version of fastpaca")

// keepCopy brings the copy up to date. A node must start on a full disk, so a failure is left to
// the next start.
func (d *Directory) keepCopy(data []byte) {
	path := filepath.Join(d.Path, identityCopy)
	old, _ := os.ReadFile(path)
	if !bytes.Equal(old, data) {
		_ = writeFileDurably(path, data)
	}
}

// InspectWithCopy is Inspect for a directory whose node.json may be missing or corrupt. lost says
// that it is, and that the identity comes from the copy.
func InspectWithCopy(path string) (d *Directory, lost bool, err error) {
	data, problem := os.ReadFile(filepath.Join(path, identityFile))
	if problem == nil {
		_, problem = decodeIdentity(data)
	}
	readable := problem == nil || errors.Is(problem, errOtherVersion) || errors.Is(problem, os.ErrPermission)
	if !readable {
		d, err = inspect(path, identityCopy)
		// A copy from before the node had a cluster does not describe the log.
		if err == nil && d.Identity.ClusterID != "" {
			return d, true, nil
		} else if err == nil {
			_ = d.Close() // only read
		}
	}
	d, err = Inspect(path)
	return d, false, err
}
