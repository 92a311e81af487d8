package node

import (
	"strings"
	"testing"

	"github.com/fastpaca/context-store/archive/testserver"
	"github.com/fastpaca/context-store/internal/testkit/suite"

	"github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/require"
)

func TestReceiptsReportRetention(t *testing.T) {
	suite.Need(t, suite.Archive)
	server, err := testserver.StartVersionedS3()
	require.NoError(t, err)
	t.Cleanup(server.Stop)
	t.Setenv("AWS_ACCESS_KEY_ID", testserver.AccessKey)
	t.Setenv("AWS_SECRET_ACCESS_KEY", testserver.SecretKey)
	for name, locked := range map[string]bool{"plain": false, "locked": true} {
		options := minio.MakeBucketOptions{Region: testserver.Region, ObjectLocking: locked}
		require.NoError(t, server.Client(t).MakeBucket(t.Context(), name, options))
		s := &s3Server{archivingServer: startServer(t, t.TempDir(), map[string]string{"FASTPACA_ARCHIVE_ADAPTER": "s3",
			"FASTPACA_S3_BUCKET": name, "FASTPACA_S3_ENDPOINT": "http://" + server.Addr()})}
		s.say("chat", "a secret")
		first := string(s.call("POST", "/v1/contexts/chat/purge", "", 202))
		s.erased("chat")
		last := string(s.call("GET", "/v1/contexts/chat/erasure", "", 200))
		s.stop()
		for _, receipt := range []string{first, last} {
			if locked {
				require.Contains(t, receipt, `"archive_retention":["versioning","object_lock"]`)
			} else {
				require.NotContains(t, receipt, "archive_retention")
			}
		}
		require.Equal(t, locked, strings.Contains(s.log.String(), "archive_keeps_purged_text"))
	}
}
