package s3

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/s3utils"

	"github.com/fastpaca/context-store/archive"
	"github.com/fastpaca/context-store/internal/quota"
	"github.com/fastpaca/context-store/internal/sleep"
)

// Config says where the bucket is, and how to get in.
type Config struct {
	Bucket   string        // FASTPACA_S3_BUCKET; it must exist
	Prefix   string        // FASTPACA_S3_PREFIX; put before every key as it is
	Endpoint string        // FASTPACA_S3_ENDPOINT: https://host[:port] or http://...; "": AWS
	Region   string        // AWS_REGION; "": the bucket's, found by itself
	Access   string        // AWS_ACCESS_KEY_ID; "": the credentials file of AWS_PROFILE, or the role of the machine
	Secret   string        // AWS_SECRET_ACCESS_KEY
	Session  string        // AWS_SESSION_TOKEN
	Timeout  time.Duration // of one Put, Read or Migrate; default 30 s
	Tries    int           // how often a request is sent before its error counts; default 3: a blip should fail no reader
	Memory   quota.Plan    // sizes the cache

	// CurrentKeys returns Access, Secret and Session as they are now. May be nil.
	CurrentKeys func() (Keys, error)
	// LoginRead is told whether that has worked. May be nil.
	LoginRead func(error)
}

// client is the few requests that the adapter makes.
type client struct {
	regions   regions
	chain     *keyChain // unused if the configuration has keys
	transport *http.Transport
	bucket    string
	prefix    string
	tries     int
}

var (
	errMissing  = errors.New("no such object")
	errLostRace = errors.New("a concurrent write came first")
	errSame     = errors.New("not modified")
)

// errUnconditional: without conditional writes two leaders would overwrite each other's index.
var errUnconditional = fmt.Errorf("%w: s3: the server has no conditional writes (it ignores or rejects "+
	"If-Match or If-None-Match), which keep nodes from overwriting each other's index; use one that has "+
	"them (AWS, MinIO, versitygw, ...)", archive.ErrNotReady)

func newClient(cfg *Config) (*client, error) {
	if cfg.Bucket == "" {
		return nil, errors.New("FASTPACA_S3_BUCKET is empty: name the bucket that messages are archived in")
	}
	endpoint := cfg.Endpoint
	if endpoint == "" {
		endpoint = "https://s3.amazonaws.com"
	}
	u, err := url.Parse(endpoint)
	if err != nil || u.Host == "" || u.Path != "" && u.Path != "/" || u.Scheme != "http" && u.Scheme != "https" {
		return nil, fmt.Errorf("FASTPACA_S3_ENDPOINT %q: must be https://host[:port] or http://host[:port]", cfg.Endpoint)
	}
	creds := credentials.New(newGivenKeys(cfg))
	chain := newKeyChain()
	if cfg.Access == "" {
		creds = credentials.New(chain)
	}
	transport, err := minio.DefaultTransport(u.Scheme == "https")
	if err != nil {
		return nil, err
	}
	transport.ResponseHeaderTimeout = cfg.Timeout
	transport.MaxIdleConnsPerHost = parallel
	c := &client{chain: chain, transport: transport, bucket: cfg.Bucket, prefix: cfg.Prefix, tries: cfg.Tries}
	c.regions.host, c.regions.fixed = u.Host, cfg.Region != ""
	c.regions.dualStack = cfg.Endpoint == "" || strings.Contains(u.Host, ".dualstack.")
	c.regions.opts = minio.Options{
		Creds: creds, Secure: u.Scheme == "https", Transport: transport, MaxRetries: cfg.Tries,
	}
	if err := c.regions.use(cmp.Or(cfg.Region, s3utils.GetRegionFromURL(*u), firstRegion)); err != nil {
		return nil, fmt.Errorf("FASTPACA_S3_ENDPOINT: %w", err)
	}
	return c, nil
}

// get reads an object, or length bytes of it from off if length > 0. With an etag it returns errSame if the object
// still has that.
func (c *client) get(ctx context.Context, key string, off, length int64, etag string) (b []byte, newTag string, err error) {
	var opts minio.GetObjectOptions
	if length > 0 {
		err = opts.SetRange(off, off+length-1)
	}
	if etag != "" && err == nil {
		err = opts.SetMatchETagExcept(etag)
	}
	if err != nil {
		return nil, "", err
	}
	// An answer may break off in its middle, which the client below does not see to.
	for try := 1; ; try++ {
		var body io.ReadCloser
		var info minio.ObjectInfo
		err := c.regions.do(func(core *minio.Core) (err error) {
			body, info, _, err = core.GetObject(ctx, c.bucket, c.prefix+key, opts)
			return err
		})
		if err != nil {
			return nil, "", c.failed("reading", key, ctx, err)
		}
		b, err = readBody(body, info.Size)
		if err == nil && (length == 0 || int64(len(b)) == length) {
			return b, info.ETag, nil
		}
		if err == nil {
			return nil, "", fmt.Errorf("%w: %s/%s ends before byte %d", archive.ErrDamaged, c.bucket, c.prefix+key, off+length)
		}
		if try == c.tries || ctx.Err() != nil {
			return nil, "", c.failed("reading", key, ctx, err)
		}
	}
}

// bodyMax bounds an object or a range that is read as a whole.
const bodyMax = 256 << 20

func readBody(body io.ReadCloser, size int64) ([]byte, error) {
	defer body.Close()
	if size > bodyMax {
		return nil, fmt.Errorf("%w: an object of %d bytes", archive.ErrDamaged, size)
	}
	b := make([]byte, max(size, 0))
	_, err := io.ReadFull(body, b)
	return b, err
}

// put writes an object. match "*" wants that there is none, another match that it has this etag, "" nothing;
// errLostRace says that this was not so.
func (c *client) put(ctx context.Context, key string, b []byte, match string) (etag string, err error) {
	opts := minio.PutObjectOptions{ContentType: "application/octet-stream", DisableMultipart: true, SendContentMd5: true}
	switch match {
	case "":
	case "*":
		opts.SetMatchETagExcept("*")
	default:
		opts.SetMatchETag(match)
	}
	info, err := c.putPaced(ctx, key, b, opts)
	if match != "" && minio.ToErrorResponse(err).StatusCode == http.StatusNotImplemented {
		return "", fmt.Errorf("%w: %w", errUnconditional, err)
	}
	if err != nil {
		return "", c.failed("writing", key, ctx, err)
	}
	return info.ETag, nil
}

// keyWritePause is the time that R2 requires between two writes of one key.
// https://developers.cloudflare.com/r2/platform/limits/
const keyWritePause = time.Second

// putPaced sends a write, and waits for the key's turn if the server limits its rate. The library's
// own retries all fall within keyWritePause.
func (c *client) putPaced(ctx context.Context, key string, b []byte, opts minio.PutObjectOptions) (info minio.UploadInfo, err error) {
	for try := 1; ; try++ {
		err = c.regions.do(func(core *minio.Core) (err error) {
			info, err = core.Client.PutObject(ctx, c.bucket, c.prefix+key, bytes.NewReader(b), int64(len(b)), opts)
			return err
		})
		if try >= c.tries || minio.ToErrorResponse(err).StatusCode != http.StatusTooManyRequests {
			return info, err
		}
		if sleep.For(ctx, keyWritePause) != nil {
			return info, err
		}
	}
}

// replace writes an object if it still has etag. It never writes without that condition.
func (c *client) replace(ctx context.Context, key string, b []byte, etag string) (newTag string, err error) {
	if etag == "" {
		return "", fmt.Errorf("%w: it gave no ETag for %s", errUnconditional, c.prefix+key)
	}
	return c.put(ctx, key, b, etag)
}

// remove deletes an object. It may be gone already.
func (c *client) remove(ctx context.Context, key string) error {
	err := c.regions.do(func(core *minio.Core) error {
		return core.RemoveObject(ctx, c.bucket, c.prefix+key, minio.RemoveObjectOptions{})
	})
	if err != nil {
		return ignore(c.failed("deleting", key, ctx, err), errMissing)
	}
	return nil
}

// exists says whether there is such an object.
func (c *client) exists(ctx context.Context, key string) (bool, error) {
	err := c.regions.do(func(core *minio.Core) error {
		_, err := core.StatObject(ctx, c.bucket, c.prefix+key, minio.StatObjectOptions{})
		return err
	})
	if err != nil {
		err = c.failed("looking for", key, ctx, err)
		return false, ignore(err, errMissing)
	}
	return true, nil
}

// listPage is how many keys list gives at a time.
const listPage = 1000

// list calls f with the keys that begin with dir and come behind after, in their order.
func (c *client) list(ctx context.Context, dir, after string, f func(keys []string) error) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel() // ends the listing
	if after != "" {
		after = c.prefix + after
	}
	var page []string
	var called error
	err := c.regions.do(func(core *minio.Core) error {
		opts := minio.ListObjectsOptions{Prefix: c.prefix + dir, Recursive: true, StartAfter: after, MaxKeys: listPage}
		for o := range core.Client.ListObjects(ctx, c.bucket, opts) {
			if o.Err != nil {
				return o.Err
			}
			if page = append(page, strings.TrimPrefix(o.Key, c.prefix)); len(page) == listPage {
				if called = f(page); called != nil {
					return nil
				}
				page = nil
			}
		}
		return nil
	})
	if err != nil {
		return c.failed("listing", dir, ctx, err)
	}
	if called == nil && len(page) > 0 {
		called = f(page)
	}
	return called
}

func (c *client) close() { c.transport.CloseIdleConnections() }
