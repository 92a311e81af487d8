package node

import (
	"crypto/x509"
	"testing"
	"time"
)

// IssueCertificate writes a certificate for 127.0.0.1 and its CA into dir, and returns their settings.
type IssueCertificate func(dir string, usages ...x509.ExtKeyUsage) map[string]string

// NewIssuer returns a new CA for the tests of whole nodes, and a pool that trusts it.
func NewIssuer(t *testing.T) (IssueCertificate, *x509.CertPool) {
	year := time.Now().AddDate(1, 0, 0)
	a := newAuthority(t, year)
	pool := x509.NewCertPool()
	pool.AddCert(a.cert)
	issue := func(dir string, usages ...x509.ExtKeyUsage) map[string]string {
		tlsDir(dir).putFor(t, a, "node", tlsHost, time.Now().Add(-time.Hour), year, usages...)
		files := tlsDir(dir).settings()
		return map[string]string{
			"FASTPACA_CLUSTER_TLS_CERT": files.tlsCert, "FASTPACA_CLUSTER_TLS_KEY": files.tlsKey, "FASTPACA_CLUSTER_TLS_CA": files.tlsCA,
		}
	}
	return issue, pool
}
