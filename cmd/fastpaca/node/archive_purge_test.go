package node

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"testing"

	"github.com/fastpaca/context-store/archive/testserver"
	"github.com/fastpaca/context-store/internal/testkit/suite"
	"github.com/klauspost/compress/zstd"
	"github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/require"
)

// bucketHas says whether an object in the bucket has text in its key or in its contents, also
// behind compression.
func bucketHas(t *testing.T, client *minio.Client, bucket, text string) bool {
	dec, err := zstd.NewReader(nil)
	require.NoError(t, err)
	defer dec.Close()
	for o := range client.ListObjects(context.Background(), bucket, minio.ListObjectsOptions{Recursive: true}) {
		require.NoError(t, o.Err)
		object, err := client.GetObject(context.Background(), bucket, o.Key, minio.GetObjectOptions{})
		require.NoError(t, err)
		b, err := io.ReadAll(object)
		if minio.ToErrorResponse(err).Code == minio.NoSuchKey {
			continue // deleted since
		}
		require.NoError(t, err)
		raw := b
		if bytes.HasPrefix(b, []byte("FPA")) { // the index: magic and version
			raw = b[5:]
		}
		raw, _ = dec.DecodeAll(raw, nil) // others are no zstd
		if bytes.Contains(b, []byte(text)) || bytes.Contains(raw, []byte(text)) || strings.Contains(o.Key, text) {
			return true
		}
	}
	return false
}

// s3Server is a server with an archive in S3, where old messages are soon nowhere else.
type s3Server struct {
	*archivingServer
	client *minio.Client
}

const bucket = "messages"

func startWithS3(t *testing.T) *s3Server {
	s, err := testserver.StartS3()
	require.NoError(t, err)
	t.Cleanup(s.Stop)
	client := s.Client(t)
	require.NoError(t, client.MakeBucket(context.Background(), bucket, minio.MakeBucketOptions{Region: testserver.Region}))
	t.Setenv("AWS_ACCESS_KEY_ID", testserver.AccessKey)
	t.Setenv("AWS_SECRET_ACCESS_KEY", testserver.SecretKey)
	t.Setenv("AWS_REGION", testserver.Region)
	return &s3Server{client: client, archivingServer: startServer(t, t.TempDir(), map[string]string{"FASTPACA_ARCHIVE_ADAPTER": "s3",
		"FASTPACA_ARCHIVE_KEEP_MS": "0", "FASTPACA_S3_BUCKET": bucket, "FASTPACA_S3_ENDPOINT": "http://" + s.Addr()})}
}

// say makes a context, and waits until its messages are archived. It returns their texts.
func (s *s3Server) say(id, about string) (texts []string) {
	s.call("PUT", "/v1/contexts/"+id, `{"policy":{"strategy":"last_n","config":{"limit":5}},"ttl_seconds":86400}`, 201)
	for i := range 60 {
		texts = append(texts, fmt.Sprint(about, " ", i, "."))
		s.call("POST", "/v1/contexts/"+id+"/messages", fmt.Sprintf(`{"message":{"role":"user","parts":[{"type":"text","text":%q}]}}`, texts[i]), 201)
	}
	s.await("archiving", func() bool {
		return strings.Contains(string(s.call("GET", "/v1/contexts/"+id, "", 200)), `"archived_seq":60`)
	})
	return texts
}

// erased waits until the receipt of the newest purge says that it is done everywhere.
func (s *s3Server) erased(id string) {
	s.await("the receipt", func() bool {
		var receipt struct {
			Done *string `json:"done_at"`
		}
		require.NoError(s.t, json.Unmarshal(s.call("GET", "/v1/contexts/"+id+"/erasure", "", 200), &receipt))
		return receipt.Done != nil
	})
}

// TestPurgeFromS3: a search through the whole bucket finds a conversation before it is purged, and
// nothing of it once the receipt says done. Another one, and a new one of the same name, are whole.
func TestPurgeFromS3(t *testing.T) {
	suite.Need(t, suite.Archive)
	const id, secret = "chat-of-ann", "my secret is"
	s := startWithS3(t)
	s.say(id, secret)
	other := s.say("other", "the weather is")
	require.True(t, bucketHas(t, s.client, bucket, secret))
	require.True(t, bucketHas(t, s.client, bucket, id))

	s.call("POST", "/v1/contexts/"+id+"/purge", "", 202)
	s.erased(id)
	require.False(t, bucketHas(t, s.client, bucket, secret))
	require.False(t, bucketHas(t, s.client, bucket, id))
	again := s.say(id, "a new life")
	require.Equal(t, again, s.history(id))
	require.Equal(t, other, s.history("other"))
}

// TestPurgeMessageFromS3: the same for a single message, whose seq stays.
func TestPurgeMessageFromS3(t *testing.T) {
	suite.Need(t, suite.Archive)
	const id, secret = "chat", "my secret is 7."
	s := startWithS3(t)
	texts := s.say(id, "my secret is")
	require.True(t, bucketHas(t, s.client, bucket, secret))
	s.call("POST", "/v1/contexts/"+id+"/messages/purge?seq=8", "", 202)
	s.erased(id)
	require.False(t, bucketHas(t, s.client, bucket, secret))
	page := string(s.call("GET", "/v1/contexts/"+id+"/messages?from_seq=8&limit=2", "", 200))
	require.Contains(t, page, `"erased":true`)
	require.Contains(t, page, texts[8])
	require.NotContains(t, page, secret)
}
