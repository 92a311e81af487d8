package s3

import (
	"context"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"

	"github.com/fastpaca/context-store/internal/sleep"
)

// The reasons for which a bucket may keep text that a purge has overwritten or deleted.
const (
	// retainsVersions means that versioning is enabled, or suspended with old versions in place.
	retainsVersions = "versioning"
	// retainsLocked means that Object Lock is enabled, so lifecycle rules may not expire them.
	retainsLocked = "object_lock"
	// retainsUnknown means that the bucket's configuration cannot be read.
	retainsUnknown = "unknown"
)

// retentionTimeout bounds one look at the bucket's configuration.
const retentionTimeout = 30 * time.Second

// retention returns the reasons for which the bucket keeps purged text. Missing permissions, and
// servers without these calls, give retainsUnknown. An error is temporary.
func (c *client) retention(ctx context.Context) (reasons []string, err error) {
	ctx, cancel := context.WithTimeout(ctx, retentionTimeout)
	defer cancel()
	err = c.regions.do(func(core *minio.Core) error {
		reasons = nil
		versioning, err := core.GetBucketVersioning(ctx, c.bucket)
		if err != nil || !versioning.Enabled() && !versioning.Suspended() {
			return err // Object Lock requires versioning
		}
		reasons = append(reasons, retainsVersions)
		lock, _, _, _, err := core.GetObjectLockConfig(ctx, c.bucket)
		if lock == "Enabled" {
			reasons = append(reasons, retainsLocked)
		}
		return err
	})
	switch e := minio.ToErrorResponse(err); {
	case err == nil, e.Code == "ObjectLockConfigurationNotFoundError":
		return reasons, nil
	case e.StatusCode == http.StatusNotImplemented, e.StatusCode/100 == 4 && e.StatusCode != http.StatusTooManyRequests:
		return append(reasons, retainsUnknown), nil
	}
	return nil, err
}

// retentionEvery is how often the bucket's configuration is read. It changes rarely, and each look
// costs up to two requests.
const retentionEvery = time.Minute

// WatchRetention keeps Retained up to date until ctx ends. During an outage the last result stays.
func (s *Store) WatchRetention(ctx context.Context, logf func(event string, keyvals ...any)) {
	for {
		wait := retentionEvery
		if reasons, err := s.client.retention(ctx); err != nil {
			wait /= 10
		} else if old := s.retained.Swap(&reasons); len(reasons) > 0 && (old == nil || !slices.Equal(*old, reasons)) {
			logf("archive_keeps_purged_text", "retention", strings.Join(reasons, ","))
		}
		if sleep.For(ctx, wait) != nil {
			return
		}
	}
}

// Retained returns the reasons for which the bucket may keep purged text, for purge receipts.
func (s *Store) Retained() []string {
	if reasons := s.retained.Load(); reasons != nil {
		return *reasons
	}
	return []string{retainsUnknown}
}

// IsVersioned reports whether the bucket is known to keep deleted objects as old versions.
func (b *Bucket) IsVersioned(ctx context.Context) bool {
	reasons, err := b.client.retention(ctx)
	return err == nil && slices.Contains(reasons, retainsVersions)
}
