package cluster

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/fastpaca/context-store/cluster/found"
	"github.com/fastpaca/context-store/cluster/place"
	"github.com/fastpaca/context-store/internal/durable"
	"github.com/fastpaca/context-store/shard"
)

// RestoreFile is the name of the file that holds a RestoreState.
const RestoreFile = found.RestoreFile

// RestoreState is the first file that a restore writes to a data directory. While it is incomplete,
// no node starts there. The first start turns the directory into a new cluster of one, under
// whatever name and address that node has, and removes the file.
//
// The cluster gets a new id, so it can never talk to nodes of the original.
type RestoreState struct {
	Source   string `json:"source"` // what is being restored; only the same restore can resume
	Complete bool   `json:"complete"`

	StoreID  string          `json:"store_id"`
	Rules    uint32          `json:"rules"`
	FencedMs int64           `json:"fenced_ms"`
	BackupMs int64           `json:"backup_ms"`
	Mark     place.Mark      `json:"mark"`
	Revoked  []place.Revoked `json:"revoked"`
}

// ReadRestoreState returns nil if dir has none.
func ReadRestoreState(dir string) (*RestoreState, error) {
	text, err := os.ReadFile(filepath.Join(dir, RestoreFile))
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	s := &RestoreState{}
	if err == nil {
		err = json.Unmarshal(text, s)
	}
	if err != nil {
		return nil, fmt.Errorf("%s in %s: %w; empty the directory and restore again", RestoreFile, dir, err)
	}
	return s, nil
}

// Write stores s in dir, atomically and durably.
func (s *RestoreState) Write(dir string) error {
	text, err := json.Marshal(s)
	if err != nil {
		return err
	}
	return durable.WriteFile(filepath.Join(dir, RestoreFile), text)
}

func (s *RestoreState) checkComplete(dir string) error {
	if s.Complete {
		return nil
	}
	return fmt.Errorf("data directory %s holds an unfinished restore of %s: run the same fastpaca restore command again", dir, s.Source)
}

// VerifyRestored is Verify for a directory that a restore has filled, before its first start.
func VerifyRestored(dir string) (shard.Contents, error) {
	s, err := ReadRestoreState(dir)
	if err != nil {
		return shard.Contents{}, err
	}
	if s == nil {
		return shard.Contents{}, fmt.Errorf("a node has started on %s: stop it first", dir)
	}
	if err := s.checkComplete(dir); err != nil {
		return shard.Contents{}, err
	}
	contents, err := shard.VerifyRestored(dir)
	if err != nil {
		return contents, fmt.Errorf("%w; empty the directory and restore again", err)
	}
	return contents, nil
}

// enterRestored completes a restore at the first start. Every step can be repeated after a crash.
func enterRestored(opt *Options) error {
	dir := opt.Dir
	s, err := ReadRestoreState(dir.Path)
	if s == nil {
		return err
	}
	if err := s.checkComplete(dir.Path); err != nil {
		return err
	}
	if id := dir.Identity; id.ClusterID == "" {
		g, err := found.NewGenesis(found.NewUUID(), []found.Seen{{Name: id.Name, Incarnation: id.Incarnation, Address: opt.Advertise}})
		if err == nil {
			err = dir.Enter(1, false, g)
		}
		if err != nil {
			return err
		}
	}
	pm := dir.Identity.Genesis.Map()
	pm.Rules, pm.Revoked = max(s.Rules, place.RecoveryRules), s.Revoked
	pm.Recovery = place.Recovery{
		Revision: 1, Standby: place.Restored, FencedMs: s.FencedMs, BackupMs: s.BackupMs, Mark: s.Mark, StoreID: s.StoreID,
	}
	r, err := shard.NewRestorer(dir.Path, 1)
	if err != nil {
		return err
	}
	defer r.Close()
	if err := r.BeginLog(pm.AppendSnapshot(nil), opt.Shard.SegmentBytes); err != nil {
		return err
	}
	if err := dir.MarkBegun(); err != nil {
		return err
	}
	return durable.Remove(filepath.Join(dir.Path, RestoreFile))
}
