package s3

import (
	"context"
	"errors"
	"fmt"
	"net/http"

	"github.com/minio/minio-go/v7"

	"github.com/fastpaca/context-store/archive"
)

// failed gives err its kind and its remedy, or makes it errMissing, errLostRace or errSame.
func (c *client) failed(op, key string, ctx context.Context, err error) error {
	if archive.Kind(err) != "other" {
		return err
	}
	if errors.Is(ctx.Err(), context.Canceled) {
		return fmt.Errorf("s3, %s %s/%s%s: %w", op, c.bucket, c.prefix, key, ctx.Err())
	}
	r := minio.ToErrorResponse(err)
	switch status := r.StatusCode; {
	case status == http.StatusNotModified:
		return errSame
	case r.Code == "NoSuchBucket":
	case status == http.StatusNotFound:
		return errMissing
	case status == http.StatusPreconditionFailed, status == http.StatusConflict:
		return errLostRace
	}
	hint, kind := classify(&r)
	if errors.Is(kind, archive.ErrDenied) {
		hint += c.chain.advice()
	}
	if right, wrong := wrongRegion(err); wrong {
		hint, kind = c.regions.advice(right), archive.ErrDenied
	}
	return fmt.Errorf("s3, %s %s/%s%s: %w%s: %w", op, c.bucket, c.prefix, key, kind, hint, err)
}

// classify sorts errors that are neither answers to a condition nor about the region.
// https://docs.aws.amazon.com/AmazonS3/latest/API/ErrorResponses.html
func classify(r *minio.ErrorResponse) (hint string, kind error) {
	switch r.Code {
	case "NoSuchBucket":
		return " (create the bucket)", archive.ErrNotReady
	case "ExpiredToken", "ExpiredTokenException", "TokenRefreshRequired":
		return " (the keys have expired: renew them; those in AWS_* variables need a restart)",
			archive.ErrDenied
	case "RequestTimeTooSkewed":
		return " (this machine's clock and the store's differ too much: synchronize both with NTP)",
			archive.ErrDenied
	case "QuotaExceeded", "XMinioStorageFull":
		return "", archive.ErrFull
	case "AccessDenied", "InvalidAccessKeyId", "SignatureDoesNotMatch":
		r.StatusCode = http.StatusForbidden
	}
	switch r.StatusCode {
	case http.StatusForbidden, http.StatusUnauthorized:
		return " (check the AWS_* credentials and that they may get, put, delete and list objects)",
			archive.ErrDenied
	case http.StatusRequestedRangeNotSatisfiable:
		return " (the object is shorter than the index says)", archive.ErrDamaged
	case http.StatusInsufficientStorage:
		return "", archive.ErrFull
	}
	return "", archive.ErrUnavailable
}

// advice says how to get to the right region, which is "" where the store does not name it.
func (r *regions) advice(right string) string {
	switch now := r.now.Load().name; {
	case right == "" || right == now:
		return " (set AWS_REGION to the region of the bucket, and check AWS_ACCESS_KEY_ID)"
	case r.fixed:
		return fmt.Sprintf(" (AWS_REGION is %s, but the bucket is in %s: set that, or no region)",
			now, right)
	}
	return fmt.Sprintf(" (set AWS_REGION=%s)", right)
}
