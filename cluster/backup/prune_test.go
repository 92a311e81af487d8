package backup

import (
	"testing"
	"time"

	"github.com/stretchr/testify/require"
)

func TestRetention(t *testing.T) {
	const day = 24 * time.Hour
	now := time.Date(2026, 1, 10, 0, 0, 0, 0, time.UTC)
	var ids []string
	for _, age := range []time.Duration{9 * day, 5 * day, 3 * day, day} {
		ids = append(ids, now.Add(-age).Format(idLayout))
	}
	for keep, deleted := range map[Retention]int{
		{}: 0, {Count: 1}: 3, {Count: 9}: 0, {Age: 3 * day}: 2, {Age: time.Hour}: 3,
		{Count: 3, Age: 2 * day}: 1, {Count: 1, Age: 6 * day}: 1,
	} {
		for i, id := range ids {
			require.Equal(t, i >= deleted, keep.keeps(id, len(ids)-1-i, now), "%+v, %s", keep, id)
		}
	}
}

func TestLocations(t *testing.T) {
	for _, location := range []string{"", "s3://", "s3:///prefix", "gs://bucket", "https://example.com/backups"} {
		_, err := Open(location, func(string) (string, error) { return "", nil })
		require.ErrorContains(t, err, "s3://BUCKET/PREFIX", location)
	}
	require.False(t, IsRepository(t.TempDir()))
}
