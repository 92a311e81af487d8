package s3

import (
	"errors"
	"fmt"
	"net/http"
	"os"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/fastpaca/context-store/archive"
)

const (
	// roleTimeout bounds one request for the keys of the machine's role.
	roleTimeout = 5 * time.Second
	// refreshBackoff is how long valid keys are used after a failed refresh, before the next one.
	refreshBackoff = 15 * time.Second
)

// sourceVariables each name a source of keys.
var sourceVariables = []string{
	"AWS_PROFILE", "AWS_WEB_IDENTITY_TOKEN_FILE",
	"AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", "AWS_CONTAINER_CREDENTIALS_FULL_URI",
}

// errNoKeys stands for a source that returns neither keys nor an error, as the library does for a
// profile that assumes a role.
var errNoKeys = errors.New("it has no keys (role_arn is not supported: use credential_process)")

type keySource struct {
	name string
	credentials.Provider
}

// keyChain takes keys from the first source that has some. Unlike the library's chain, it keeps
// valid keys when their refresh fails, and reports the errors of its sources.
// credentials.Credentials serializes the calls of the Provider interface.
type keyChain struct {
	sources []keySource
	now     func() time.Time
	// required is false if the operator has named no source: the store may need no keys.
	required bool

	keys    credentials.Value
	from    *keySource // of keys
	retryAt time.Time  // after a failed refresh
	// failures says why the last search passed over sources.
	failures atomic.Pointer[string]
}

func newKeyChain() *keyChain {
	return &keyChain{
		sources: []keySource{
			{"the AWS profile", &credentials.FileAWSCredentials{}},
			{"the machine's role", &credentials.IAM{Client: &http.Client{Timeout: roleTimeout}}},
		},
		now:      time.Now,
		required: slices.ContainsFunc(sourceVariables, func(name string) bool { return os.Getenv(name) != "" }),
	}
}

// RetrieveWithCredContext implements credentials.Provider.
func (c *keyChain) RetrieveWithCredContext(cc *credentials.CredContext) (credentials.Value, error) {
	failures, found := c.search(cc)
	text := strings.Join(failures, "; ")
	c.failures.Store(&text)
	switch {
	case found:
		return c.keys, nil
	case c.required || c.from != nil:
		return credentials.Value{}, fmt.Errorf("s3: %w (no credentials): %s", archive.ErrDenied, text)
	}
	return credentials.Value{SignerType: credentials.SignatureAnonymous}, nil
}

// search tries the sources in order, until c has valid keys.
func (c *keyChain) search(cc *credentials.CredContext) (failures []string, found bool) {
	for i := range c.sources {
		source := &c.sources[i]
		keys, err := source.RetrieveWithCredContext(cc)
		if err == nil && (keys.AccessKeyID == "" || keys.SecretAccessKey == "") {
			err = errNoKeys
		}
		if err == nil {
			c.keys, c.from = keys, source
			return failures, true
		}
		failures = append(failures, fmt.Sprintf("%s: %v", source.name, err))
		if source == c.from && c.hasValidKeys() {
			// Sources refresh well before keys expire. The next source would be another identity.
			if !c.keys.Expiration.IsZero() {
				c.retryAt = c.now().Add(refreshBackoff)
			}
			return failures, true
		}
	}
	return failures, false
}

// hasValidKeys is true for keys without an expiry. Those are from a file, which is empty or
// incomplete while it is replaced.
func (c *keyChain) hasValidKeys() bool {
	return c.keys.Expiration.IsZero() || c.now().Before(c.keys.Expiration)
}

// Retrieve implements credentials.Provider.
func (c *keyChain) Retrieve() (credentials.Value, error) {
	return c.RetrieveWithCredContext(nil)
}

// IsExpired implements credentials.Provider.
func (c *keyChain) IsExpired() bool {
	if c.now().Before(c.retryAt) && c.hasValidKeys() {
		return false
	}
	return c.from == nil || c.from.IsExpired()
}

// advice explains a denial by the sources that gave no keys. It is empty if none has failed.
func (c *keyChain) advice() string {
	failures := c.failures.Load()
	if failures == nil || *failures == "" {
		return ""
	}
	return " (no keys from " + *failures + ")"
}
