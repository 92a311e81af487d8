package node

import (
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"sync/atomic"
	"time"

	"github.com/fastpaca/context-store/internal/ops"
	"github.com/fastpaca/context-store/internal/utf"
)

// certificates holds the node's TLS files, and follows them while they are renewed (watch). New
// connections use the newest files; connections that exist go on with the older ones.
type certificates struct {
	certPath, keyPath string
	caPath            string // empty: the system's authorities
	dialsPlain        bool   // other nodes may have no certificate yet
	every             time.Duration
	say               ops.LogFunc

	current atomic.Pointer[tlsFiles]
	refused reminder // of files that cannot replace the current ones
	// unusable is why the files on disk are not in use; nil if they are.
	unusable atomic.Pointer[error]
	ending   reminder // of a certificate that ends soon, or has ended
}

// tlsFiles is one reading of the files.
type tlsFiles struct {
	sum       string // of the contents
	pair      tls.Certificate
	chain     []*x509.Certificate // of pair, the node's own first
	pool      *x509.CertPool      // nil: the system's authorities
	lenient   *x509.CertPool      // the same with endedGrace, for other nodes
	accepting *tls.Config
	presented []tls.Certificate // when dialing: pair, or none if it is for servers only
	ends      *x509.Certificate // the first to end, of the node's own and its authority's
}

// openCertificates reads the TLS files; nil without an error: none are set.
func openCertificates(cfg *settings, say ops.LogFunc) (*certificates, error) {
	if cfg.tlsCert == "" {
		return nil, nil
	}
	c := &certificates{
		certPath: cfg.tlsCert, keyPath: cfg.tlsKey, caPath: cfg.tlsCA, every: lookEvery, say: say,
		dialsPlain: cfg.tlsMode == "allow",
	}
	if cfg.tlsEvery > 0 {
		c.every = cfg.tlsEvery
	}
	contents, sum, err := c.read()
	if err != nil {
		return nil, err
	}
	files, err := c.parse(contents, sum)
	if err != nil {
		return nil, err
	}
	c.current.Store(files)
	return c, nil
}

// tlsContents is the text of the files.
type tlsContents struct{ cert, key, ca []byte }

// read reads the files. The sum is of all that could be read, also with an error, so that a caller
// sees whether anything has changed.
func (c *certificates) read() (text tlsContents, sum string, err error) {
	hash := sha256.New()
	file := func(variable, path string) []byte {
		b, readErr := os.ReadFile(path)
		if readErr != nil {
			err = errors.Join(err, fmt.Errorf("%s: %w", variable, readErr))
		} else if encoding := utf.Wide(b); encoding != "" {
			err = errors.Join(err, fmt.Errorf("%s: the file is %s text; save it as ASCII or UTF-8", variable, encoding))
		}
		fmt.Fprintf(hash, "%d ", len(b))
		hash.Write(b)
		return utf.CutMark(b)
	}
	text.cert = file("FASTPACA_CLUSTER_TLS_CERT", c.certPath)
	text.key = file("FASTPACA_CLUSTER_TLS_KEY", c.keyPath)
	if c.caPath != "" {
		text.ca = file("FASTPACA_CLUSTER_TLS_CA", c.caPath)
	}
	return text, string(hash.Sum(nil)), err
}

func (c *certificates) parse(text tlsContents, sum string) (*tlsFiles, error) {
	pair, err := tls.X509KeyPair(text.cert, text.key)
	if err != nil {
		return nil, fmt.Errorf("FASTPACA_CLUSTER_TLS_CERT, FASTPACA_CLUSTER_TLS_KEY: %w", err)
	}
	f := &tlsFiles{sum: sum, pair: pair}
	for _, der := range pair.Certificate {
		// The first was parsed before. Others take a chain without its damaged part, or refuse it.
		if cert, err := x509.ParseCertificate(der); err == nil {
			f.chain = append(f.chain, cert)
		}
	}
	if c.caPath != "" {
		if err := f.readAuthorities(text.ca); err != nil {
			return nil, err
		}
	}
	f.accepting = &tls.Config{
		Certificates: []tls.Certificate{pair}, ClientCAs: f.pool, MinVersion: tls.VersionTLS12,
		ClientAuth:       tls.RequestClientCert, // which trustClient verifies
		VerifyConnection: func(s tls.ConnectionState) error { return f.trustClient(s.PeerCertificates, time.Now()) },
	}
	if !f.isForServersOnly() {
		f.presented = []tls.Certificate{pair}
	}
	f.ends = f.firstToEnd()
	return f, nil
}

// accept returns the configuration for connections of nodes, and of clients that choose TLS. nil:
// plain connections only.
func (c *certificates) accept() *tls.Config {
	if c == nil {
		return nil
	}
	return &tls.Config{
		GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
			return c.current.Load().accepting, nil
		},
	}
}

// dial returns a function that configures a connection to the node at a host. nil: without TLS.
func (c *certificates) dial() func(host string, seeds ...string) *tls.Config {
	if c == nil || c.dialsPlain {
		return nil
	}
	return func(host string, seeds ...string) *tls.Config {
		f := c.current.Load()
		return &tls.Config{
			ServerName: host, Certificates: f.presented, MinVersion: tls.VersionTLS12,
			// Replaces Go's own check, which knows no grace time.
			InsecureSkipVerify: true,
			VerifyConnection: func(s tls.ConnectionState) error {
				// Not s.ServerName, which is empty for an IP address.
				return f.trustServer(s.PeerCertificates, host, time.Now(), seeds...)
			},
		}
	}
}
