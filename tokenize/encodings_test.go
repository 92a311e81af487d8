package tokenize

import (
	"sync"
	"testing"
)

// encodingUnderTest is one of the two encodings. The tests with the build tag oracle compare it with the library.
type encodingUnderTest struct {
	name string
	ours func() *Counter
}

// encodings builds each counter once for all tests. They count as the library does.
var encodings = []encodingUnderTest{
	{encodingO200K, sync.OnceValue(func() *Counter { return likeLibrary(encodingO200K) })},
	{encodingCL100K, sync.OnceValue(func() *Counter { return likeLibrary(encodingCL100K) })},
}

func likeLibrary(encoding string) *Counter {
	c := &Counter{spec: "tiktoken:" + encoding}
	c.load(encoding, true)
	return c
}

func mustNew(spec string) *Counter {
	c, err := New(spec)
	if err != nil {
		panic(err)
	}
	return c
}

// cases is n, or a twentieth of it with -short.
func cases(n int) int {
	if testing.Short() {
		return n / 20
	}
	return n
}
