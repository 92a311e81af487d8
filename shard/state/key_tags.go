package state

import "bytes"

// keyTags are the first two bytes of each key in a keyRing. Almost every new key is told apart from
// the 1,000 before it by a scan of one kilobyte, without a look at the entries.
type keyTags struct{ first, second []byte }

func (t *keyTags) add(key *[16]byte) {
	t.first, t.second = append(t.first, key[0]), append(t.second, key[1])
}

func (t *keyTags) set(i int, key *[16]byte) { t.first[i], t.second[i] = key[0], key[1] }

// next returns the first entry from i on that may have this key, or -1.
func (t *keyTags) next(key *[16]byte, i int) int {
	for i < len(t.first) {
		n := bytes.IndexByte(t.first[i:], key[0])
		if n < 0 {
			return -1
		}
		if i += n; t.second[i] == key[1] {
			return i
		}
		i++
	}
	return -1
}
