package s3

import (
	"slices"
	"testing"

	"github.com/minio/minio-go/v7"
	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/archive/testserver"
	"github.com/fastpaca/context-store/internal/testkit/suite"
)

func TestRetention(t *testing.T) {
	suite.Need(t, suite.Archive)
	server, err := testserver.StartVersionedS3()
	require.NoError(t, err)
	defer server.Stop()
	client, ctx := server.Client(t), t.Context()
	cfg := config(server.NewBucket(t))
	cfg.Endpoint, cfg.Tries = "http://"+server.Addr(), 1
	want := func(reasons ...string) {
		t.Helper()
		got, err := open(t, cfg).client.retention(ctx)
		require.NoError(t, err)
		require.Equal(t, reasons, got)
		bucket, err := OpenBucket(cfg)
		require.NoError(t, err)
		require.Equal(t, slices.Contains(reasons, "versioning"), bucket.IsVersioned(ctx))
	}
	want()
	require.NoError(t, client.EnableVersioning(ctx, cfg.Bucket))
	want("versioning")
	require.NoError(t, client.SuspendVersioning(ctx, cfg.Bucket))
	want("versioning")

	cfg.Bucket = "locked"
	require.NoError(t, client.MakeBucket(ctx, cfg.Bucket, minio.MakeBucketOptions{Region: testserver.Region, ObjectLocking: true}))
	want("versioning", "object_lock")

	cfg.Access, cfg.Secret = server.NewUser(t)
	want("unknown")

	server.Kill()
	_, err = open(t, cfg).client.retention(ctx)
	require.Error(t, err, "an outage says nothing about the bucket")
}
