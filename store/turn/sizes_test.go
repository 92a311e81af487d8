package turn

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/fastpaca/context-store/store"
)

func TestSmallNodeLimitsOnlyWhatIsNew(t *testing.T) {
	ten := make([]byte, 10)
	r := Request{Overhead: ten, Instructions: [][]byte{ten}, Input: [][]byte{ten, ten, ten}}
	assert.NoError(t, r.CheckSize(0))
	r.MaxNewBytes = 30
	assert.NoError(t, r.CheckSize(2))
	assert.ErrorIs(t, r.CheckSize(1), store.ErrTooLarge)
}

func TestBatchesAreBoundedInCountAndBytes(t *testing.T) {
	large := make([]byte, maxBatchBytes+1)
	half, small := large[:maxBatchBytes/2], large[:1]
	var sizes []int
	for batch := range batchesOf([][]byte{half, half, large, small, small, small, small}, 3) {
		sizes = append(sizes, len(batch))
	}
	assert.Equal(t, []int{2, 1, 3, 1}, sizes)
}
