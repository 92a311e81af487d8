package turn

import "slices"

// Align returns for each message of a resent history the place of its stored copy, or 0 if there is
// none. The copies are in order, and at live places up to end.
func Align(sent []Print, log Log, end uint64) []uint64 {
	places := make([]uint64, len(sent))
	place := log.Down(end)
	var index map[uint64][]uint64 // made when the lists first differ
	for i := len(sent) - 1; i >= 0 && place > 0; i-- {
		hash := sent[i].hash
		found := place
		// Clients often leave out blank messages, which is no reason to read the whole log.
		for index == nil && hash != 0 && found > 0 && log.Shown(found).hash == 0 {
			found = log.Down(found - 1)
		}
		if found == 0 || log.Shown(found).hash != hash {
			if hash == 0 { // all blank messages look alike, so only their position identifies them
				continue
			}
			if index == nil {
				index = placesByHash(log, place)
			}
			later, _ := slices.BinarySearch(index[hash], place+1)
			if later == 0 {
				continue
			}
			found = index[hash][later-1]
		}
		places[i] = found
		place = log.Down(found - 1)
	}
	return places
}

// placesByHash returns the newest MaxCompared live places up to place, in ascending lists.
func placesByHash(log Log, place uint64) map[uint64][]uint64 {
	index := map[uint64][]uint64{}
	for n := 0; n < MaxCompared && place > 0; n++ {
		hash := log.Shown(place).hash
		index[hash] = append(index[hash], place)
		place = log.Down(place - 1)
	}
	for _, places := range index {
		slices.Reverse(places)
	}
	return index
}
