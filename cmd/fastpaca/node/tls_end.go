package node

import (
	"crypto/x509"
	"time"

	"github.com/fastpaca/context-store/internal/ops"
)

const (
	// endsSoon is how long before its end a certificate is warned of, at most. certbot and
	// cert-manager have renewed it by then: they do so 30 days before the end.
	endsSoon = 14 * 24 * time.Hour
	// endsSoonShare bounds the same time for certificates that are valid for days or hours: a fifth
	// of their life.
	endsSoonShare = 5
)

// firstToEnd returns the certificate that ends first, of the node's own and those that it was
// signed with: when an authority has ended, so have all that it signed.
func (f *tlsFiles) firstToEnd() *x509.Certificate {
	// At the time when the certificate began, its authority was valid, even if it has ended since.
	for _, at := range []time.Time{time.Now(), f.chain[0].NotBefore} {
		if chains, err := f.verify("", at); err == nil {
			return lastChain(chains)
		}
	}
	return f.chain[0]
}

// lastChain returns the first certificate to end of the chain that holds longest.
func lastChain(chains [][]*x509.Certificate) (last *x509.Certificate) {
	for _, chain := range chains {
		first := chain[0]
		for _, c := range chain[1:] {
			if c.NotAfter.Before(first.NotAfter) {
				first = c
			}
		}
		if last == nil || first.NotAfter.After(last.NotAfter) {
			last = first
		}
	}
	return last
}

// remind logs that the certificate ends soon, or has ended.
func (c *certificates) remind(now time.Time) {
	cert := c.current.Load().ends
	soon := min(endsSoon, cert.NotAfter.Sub(cert.NotBefore)/endsSoonShare)
	left := cert.NotAfter.Sub(now)
	level, typ, text := ops.LevelWarn, "", ""
	switch {
	case left <= 0:
		level, typ = ops.LevelError, "certificate_ended"
		text = "a TLS certificate of this node has expired: replace its file; no restart is needed"
	case left < soon:
		typ = "certificate_ends_soon"
		text = "a TLS certificate of this node expires soon: replace its file; no restart is needed"
	}
	if c.ending.due(typ, now) {
		c.say(level, typ, text, "subject", cert.Subject.String(), "ends", cert.NotAfter.UTC().Format(time.RFC3339))
	}
}

// metrics writes when the certificate ends. Without TLS there is no such series.
func (c *certificates) metrics(m *ops.MetricsWriter) {
	if c != nil {
		m.Gauge("fastpaca_tls_certificate_end_timestamp_seconds",
			"Unix time at which this node's TLS certificate or its CA expires.",
			float64(c.current.Load().ends.NotAfter.Unix()))
		m.Gauge("fastpaca_tls_files_unusable", "1 while the changed TLS files are rejected, and the earlier ones stay in use.",
			bit(c.unusable.Load() != nil))
	}
}
