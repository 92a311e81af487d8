package cluster

import (
	"github.com/fastpaca/context-store/cluster/found"
	"github.com/fastpaca/context-store/shard"
)

// Verify checks the files of a stopped node, and changes nothing; see shard.Verify.
func Verify(dir *found.Directory) (shard.Contents, error) {
	id := dir.Identity
	if err := dir.CheckLog(); err != nil || id.ClusterID == "" { // without a cluster it has no data
		return shard.Contents{}, err
	}
	return shard.Verify(offline(dir))
}

// Skip removes entries from the log of a stopped node; see shard.Skip.
func Skip(dir *found.Directory, faults []shard.Fault) (kept string, err error) {
	return shard.Skip(offline(dir), faults)
}

// offline returns the options with which the shards of a stopped node are read.
func offline(dir *found.Directory) shard.Options {
	id := dir.Identity
	opt := shard.Options{Dir: dir.Path}
	if id.Version == found.IdentityVersion {
		opt.ID, opt.Placement, opt.Genesis, opt.Transport = id.RaftID, newMachine(id.Genesis, func() {}), firstConf(&id), silence{}
	}
	return opt
}
