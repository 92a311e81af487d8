package lru

import (
	"sync"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestCache(t *testing.T) {
	var removed []string
	c := Cache[int, string]{OnRemove: func(v string) { removed = append(removed, v) }}
	expect := func(size int64, gone ...string) {
		t.Helper()
		require.Equal(t, size, c.Size())
		require.Equal(t, gone, removed)
		removed = nil
	}
	_, ok := c.Get(1)
	require.False(t, ok)

	c.Put(1, "used", 4, 10)
	c.Put(2, "unused", 6, 10)
	expect(10)
	value, _ := c.Get(1)
	require.Equal(t, "used", value)
	c.Put(3, "third", 1, 10)
	expect(5, "unused")

	c.Put(3, "replacement", 6, 10)
	expect(10, "third")
	c.Put(4, "giant", 11, 10)
	expect(11, "used", "replacement")
	c.Remove(4)
	c.Remove(4)
	expect(0, "giant")

	c.Put(5, "purged", 1, 10)
	c.Put(6, "kept", 2, 10)
	c.RemoveFunc(func(v string) bool { return v == "purged" })
	expect(2, "purged")
}

func TestConcurrentUse(t *testing.T) {
	var c Cache[int, int]
	var users sync.WaitGroup
	for range 4 {
		users.Go(func() {
			for key := range 1000 {
				c.Get(key)
				c.Put(key, key, 3, 100)
			}
		})
	}
	users.Wait()
	require.EqualValues(t, 99, c.Size())
}
