package shard

// The memory limit is shared by the index, which has every stored context and cannot be evicted,
// the active contexts with their cache, and model calls.

const (
	// memoryTarget, in percent of what the index leaves, keeps room for what comes before the next
	// tick, and for contexts that wait for a snapshot. It is below the threshold of the memory alert.
	memoryTarget = 75
	// minActivePercent of the limit stays with the active contexts however large the index is.
	// Otherwise each turn would load its context, and a snapshot would evict it again.
	minActivePercent = 10
	// minLentPercent of the limit is there for model calls however large the index is.
	minLentPercent = 10
	// lendPercent is how full a call may leave the active contexts' room. It is above memoryTarget, so
	// that calls cause evictions, and below 100, so that no reply waits because of another call.
	lendPercent = 90
)

// memoryUse is a node's memory in bytes.
type memoryUse struct {
	limit        int64 // quota.Plan.Messages; 0: none
	withheld     int64 // the part of limit that only the index may use
	lent         int64 // to model calls, beyond quota.Plan.Spare
	active       int64 // of the contexts in memory, and cache
	cache        int64 // it has its own bound, and evictions free only a part of it
	index        int64 // as the heap has it
	countedIndex int64 // state.Reader.CountedIndexBytes
}

// minActive is the value of active up to which nothing is evicted.
func (u memoryUse) minActive() int64 { return u.limit*minActivePercent/100 + u.cache }

// cacheExceedsLimit reports whether the index leaves no room for the cache, whatever is evicted.
func (u memoryUse) cacheExceedsLimit() bool { return u.limit > 0 && u.index+u.minActive() > u.limit }

// aboveTarget reports whether contexts would have to be evicted with so many more bytes.
func (u memoryUse) aboveTarget(more int64) bool {
	target := max((u.limit-u.withheld-u.lent-u.index)*memoryTarget/100, u.minActive())
	return u.limit > 0 && u.active+more > target
}

// room is the value of active above which writes wait. The target is always well below it.
func (u memoryUse) room() int64 {
	return max(u.limit-u.withheld-u.lent-u.countedIndex, u.minActive()*100/memoryTarget, 1)
}

// activeFull reports whether writes have to wait for evictions.
func (u memoryUse) activeFull() bool { return u.limit > 0 && u.active > u.room() }

// hasLentTooMuch reports whether model calls leave too little to the index and the active contexts.
func (u memoryUse) hasLentTooMuch() bool {
	if u.limit <= 0 || u.lent == 0 {
		return false
	}
	if u.active > u.room()/100*lendPercent {
		return true
	}
	// room does not shrink below its minimum, whatever is lent.
	left := u.limit - u.withheld - u.index - max(u.active, u.minActive())
	return u.lent > max(left, u.limit/100*minLentPercent)
}

// indexFull reports whether the index alone exceeds the limit. No eviction helps then.
func (u memoryUse) indexFull() bool { return u.limit > 0 && u.countedIndex > u.limit }

// percent is how close the node is to activeFull or indexFull, whichever is closer.
func (u memoryUse) percent() int64 {
	if u.limit <= 0 {
		return 0
	}
	return max(100*u.active/u.room(), 100*u.countedIndex/u.limit)
}
