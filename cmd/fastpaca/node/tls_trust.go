package node

import (
	"crypto/x509"
	"encoding/pem"
	"errors"
	"slices"
	"time"
)

// endedGrace is how long nodes take one another's certificates after the end, though no longer than
// these were valid. So a forgotten renewal does not stop the cluster when a node restarts, and
// renewed nodes and others connect. The authority, the host and the cluster secret count as before.
// Clients decide for themselves, and refuse an ended certificate.
const endedGrace = 30 * 24 * time.Hour

// trustServer checks the certificates of the node that was dialed at host. seeds are the names that
// have resolved to host.
func (f *tlsFiles) trustServer(chain []*x509.Certificate, host string, now time.Time, seeds ...string) error {
	if err := f.trust(chain, x509.ExtKeyUsageServerAuth, now); err != nil {
		return err
	}
	for _, seed := range seeds {
		// In Kubernetes, the seed is a Service, and its pods have the names below it.
		if chain[0].VerifyHostname(seed) == nil || slices.Contains(chain[0].DNSNames, "*."+seed) {
			return nil
		}
	}
	return chain[0].VerifyHostname(host)
}

// trustClient checks the certificates of a node or client that has dialed. It may have none: the
// cluster secret, and not the certificate, proves that it is a node.
func (f *tlsFiles) trustClient(chain []*x509.Certificate, now time.Time) error {
	if len(chain) == 0 {
		return nil
	}
	return f.trust(chain, x509.ExtKeyUsageClientAuth, now)
}

// isForServersOnly reports whether the node's certificate, or an authority above it, excludes
// client authentication, as those of public authorities do. Other nodes would reject it from a
// dialer, although they accept a dialer without any.
func (f *tlsFiles) isForServersOnly() bool {
	usages := f.chain[0].ExtKeyUsage
	if len(usages) > 0 && !slices.Contains(usages, x509.ExtKeyUsageClientAuth) && !slices.Contains(usages, x509.ExtKeyUsageAny) {
		return true
	}
	at := time.Now()
	if at.Before(f.chain[0].NotBefore) {
		at = f.chain[0].NotBefore // the usage is checked only in a chain that is valid otherwise
	}
	var invalid x509.CertificateInvalidError
	return errors.As(f.trustClient(f.chain, at), &invalid) && invalid.Reason == x509.IncompatibleUsage
}

// trust verifies a chain of certificates with the grace time.
func (f *tlsFiles) trust(chain []*x509.Certificate, use x509.ExtKeyUsage, now time.Time) error {
	if len(chain) == 0 {
		return errors.New("the node has no TLS certificate")
	}
	opt := x509.VerifyOptions{
		Roots: f.lenient, Intermediates: x509.NewCertPool(), CurrentTime: now,
		KeyUsages: []x509.ExtKeyUsage{use},
	}
	for _, c := range chain[1:] {
		opt.Intermediates.AddCert(withGrace(c))
	}
	_, err := withGrace(chain[0]).Verify(opt)
	return err
}

// withGrace returns a copy of c that ends later. Signatures are checked over the original bytes.
func withGrace(c *x509.Certificate) *x509.Certificate {
	later := *c
	later.NotAfter = c.NotAfter.Add(min(endedGrace, c.NotAfter.Sub(c.NotBefore)))
	return &later
}

// readAuthorities fills the pools of authorities from the text of a PEM file.
func (f *tlsFiles) readAuthorities(text []byte) error {
	f.pool, f.lenient = x509.NewCertPool(), x509.NewCertPool()
	found := false
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		c, err := x509.ParseCertificate(block.Bytes)
		if block.Type != "CERTIFICATE" || err != nil {
			continue // as x509.CertPool does
		}
		f.pool.AddCert(c)
		f.lenient.AddCert(withGrace(c))
		found = true
	}
	if !found {
		return errors.New("FASTPACA_CLUSTER_TLS_CA: the file holds no certificate in PEM")
	}
	return nil
}
