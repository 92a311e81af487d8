package released

import (
	"path/filepath"
	"testing"

	"github.com/fastpaca/context-store/internal/testkit/proc"
	"github.com/fastpaca/context-store/internal/testkit/suite"

	"github.com/stretchr/testify/require"
)

// TestArchive: with the archive of an older version, today's server answers with messages that are
// nowhere else, and goes on archiving there. Each format of an archive has one version's files.
func TestArchive(t *testing.T) {
	suite.Need(t, suite.E2E)
	t.Parallel()
	for name, open := range Archives {
		t.Run(name, func(t *testing.T) {
			eachRelease(t, name+".archive.zst", func(t *testing.T, release string) {
				fixture := filepath.Join(release, name)
				dir := filepath.Join(t.TempDir(), "data")
				require.NoError(t, Unpack(fixture+".tar.zst", dir))
				size, err := proc.Size(filepath.Join(dir, "history"))
				require.NoError(t, err)
				require.Less(t, size, int64(1000), "its messages should be in the archive only")
				archive, err := open()
				require.NoError(t, err)
				t.Cleanup(archive.Stop)
				require.NoError(t, archive.Load(fixture+".archive.zst"))

				s := start(t, dir, append(archive.Settings(), StoreSettings()...)...)
				table(t, s, fixture+".history.json")
				e, err := s.Do(Exchange{Name: "append", Method: "POST", Path: contextPath("long") + "/messages",
					Body: `{"message":{"role":"user","parts":[{"type":"text","text":"after the upgrade"}]}}`})
				require.NoError(t, err)
				require.Equal(t, 201, e.Status)
				require.NoError(t, AwaitArchived(s))
			})
		})
	}
}
