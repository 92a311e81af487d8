package s3

// cacheBytes bounds what of immutable objects is kept: the segments of some million extents, or 500 blocks.
const cacheBytes = 32 << 20

// remember adds a value to the cache, unless it is so large that it would evict most others.
func (s *Store) remember(key, value any, size int) {
	if size <= cacheBytes/4 {
		s.cache.Put(key, value, size, s.cfg.Memory.Scale(cacheBytes))
	}
}
