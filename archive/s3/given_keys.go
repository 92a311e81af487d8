package s3

import (
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"
)

// rereadKeysAfter is how long keys are used before their files are read again. S3 has no login for a
// connection: each request is signed.
const rereadKeysAfter = time.Second

// Keys are the values of AWS_ACCESS_KEY_ID, AWS_SECRET_ACCESS_KEY and AWS_SESSION_TOKEN.
type Keys struct{ Access, Secret, Session string }

// givenKeys provides the keys of the configuration, and follows their changes.
// credentials.Credentials serializes the calls of the Provider interface.
type givenKeys struct {
	current func() (Keys, error) // see Config
	report  func(error)

	keys   Keys // the last that could be read
	readAt time.Time
}

func newGivenKeys(cfg *Config) *givenKeys {
	return &givenKeys{current: cfg.CurrentKeys, report: cfg.LoginRead, keys: Keys{cfg.Access, cfg.Secret, cfg.Session}}
}

// reread keeps all earlier keys if one of them cannot be read, because they belong together.
func (g *givenKeys) reread() {
	g.readAt = time.Now()
	keys, err := g.current()
	if err == nil {
		g.keys = keys
	}
	if g.report != nil {
		g.report(err)
	}
}

// RetrieveWithCredContext implements credentials.Provider.
func (g *givenKeys) RetrieveWithCredContext(*credentials.CredContext) (credentials.Value, error) {
	if g.current != nil {
		g.reread()
	}
	static := credentials.Static{Value: credentials.Value{
		AccessKeyID: g.keys.Access, SecretAccessKey: g.keys.Secret, SessionToken: g.keys.Session, SignerType: credentials.SignatureV4,
	}}
	return static.Retrieve()
}

// Retrieve implements credentials.Provider.
func (g *givenKeys) Retrieve() (credentials.Value, error) { return g.RetrieveWithCredContext(nil) }

// IsExpired implements credentials.Provider.
func (g *givenKeys) IsExpired() bool {
	return g.current != nil && time.Since(g.readAt) >= rereadKeysAfter
}
