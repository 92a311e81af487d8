package node

import (
	"context"
	"regexp"
	"strings"
	"testing"

	"github.com/fastpaca/context-store/archive/testserver"
	"github.com/fastpaca/context-store/internal/testkit/suite"
	"github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/require"
)

// TestArchiveOfAnotherCluster: a cluster that is given the archive of another one stores nothing
// there and answers with none of its messages. The log says how it takes the archive over.
func TestArchiveOfAnotherCluster(t *testing.T) {
	suite.Need(t, suite.Archive)
	s, err := testserver.StartS3()
	require.NoError(t, err)
	defer s.Stop()
	require.NoError(t, s.Client(t).MakeBucket(context.Background(), "messages", minio.MakeBucketOptions{Region: testserver.Region}))
	t.Setenv("AWS_ACCESS_KEY_ID", testserver.AccessKey)
	t.Setenv("AWS_SECRET_ACCESS_KEY", testserver.SecretKey)
	t.Setenv("AWS_REGION", testserver.Region)
	env := map[string]string{"FASTPACA_ARCHIVE_ADAPTER": "s3", "FASTPACA_S3_BUCKET": "messages", "FASTPACA_S3_ENDPOINT": "http://" + s.Addr()}
	say := func(srv *archivingServer, id string) {
		srv.call("POST", "/v1/contexts/"+id+"/messages?create=true", `{"message":{"role":"user","parts":[{"type":"text","text":"hello"}]}}`, 201)
	}
	archived := func(srv *archivingServer, id string) func() bool {
		return func() bool {
			return strings.Contains(string(srv.call("GET", "/v1/contexts/"+id, "", 200)), `"archived_seq":1`)
		}
	}
	first := startServer(t, t.TempDir(), env)
	say(first, "chat")
	first.await("archiving", archived(first, "chat"))
	first.stop()

	dir := t.TempDir()
	second := startServer(t, dir, env)
	say(second, "other")
	var advice []string
	second.await("the refusal", func() bool {
		advice = regexp.MustCompile(`set (FASTPACA_ARCHIVE_FROM_CLUSTER)=([0-9a-f-]+)`).FindStringSubmatch(second.log.String())
		return advice != nil
	})
	require.False(t, archived(second, "other")())
	second.stop()

	env[advice[1]] = advice[2]
	second = startServer(t, dir, env)
	second.await("archiving", archived(second, "other"))
}
