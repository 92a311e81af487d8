package history

// Verify reads every block of a shard's files, and returns the first corruption. Open has read only
// their indexes.
func (s *Store) Verify(shard uint32) error {
	files, err := s.shards[shard].list()
	if err != nil {
		return err
	}
	for it := s.iterate(files, nil); ; {
		if b, _, err := it.next(); b == nil {
			return err
		}
	}
}

// ShardOf returns the shard of the history file with this name.
func ShardOf(name string) (shard uint32, ok bool) {
	shard, _, _, ok = parseName(name)
	return shard, ok
}
