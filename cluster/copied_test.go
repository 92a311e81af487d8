package cluster

import (
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"net"
	"os"
	"testing"
	"time"

	"github.com/fastpaca/context-store/cluster/found"
	"github.com/fastpaca/context-store/cluster/peer"
	"github.com/stretchr/testify/require"
)

// TestCopyBesideItsOriginal: a node does not start on a copy of a data directory that is in use.
// It starts there when the original is gone.
func TestCopyBesideItsOriginal(t *testing.T) { inFakeTime(t, testCopyBesideItsOriginal) }

func testCopyBesideItsOriginal(t *testing.T, r *rig) {
	r.found(nil, "a", "b", "c")
	c, moved := r.nodes["c"], r.listen("moved")
	c.stop()
	moved.path = t.TempDir()
	require.NoError(t, os.CopyFS(moved.path, os.DirFS(c.path)))
	c.start(r.seeds)
	dir, err := found.OpenDirectory(moved.path, "c")
	require.NoError(t, err)
	_, err = Open(Options{
		Dir: dir, Advertise: moved.addr, Seeds: r.seeds, Secret: []byte("secret"), Dial: r.network.Dial,
	})
	require.ErrorContains(t, err, "is one of two copies")
	require.NoError(t, dir.Close())

	c.stop()
	moved.name = "c"
	moved.start(r.seeds)
	r.waitReady("a", "b", "moved")
}

// TestCopyWithCertificateOfSeed: a copy also recognizes an original that advertises an IP address,
// and whose certificate has only the seed's name.
func TestCopyWithCertificateOfSeed(t *testing.T) { inFakeTime(t, testCopyWithCertificateOfSeed) }

func testCopyWithCertificateOfSeed(t *testing.T, r *rig) {
	r.found(nil, "a", "b", "c")
	c, moved := r.nodes["c"], r.listen("moved")
	c.stop()
	require.NoError(t, os.CopyFS(moved.path, os.DirFS(c.path)))

	pair, roots := certificateFor(t, "peers")
	ln, err := r.network.Listen(c.addr)
	require.NoError(t, err)
	c.ln = peer.SniffTLS(ln, &tls.Config{Certificates: []tls.Certificate{pair}})
	c.start(r.seeds)

	ip, port, err := net.SplitHostPort(c.addr)
	require.NoError(t, err)
	dir, err := found.OpenDirectory(moved.path, "c")
	require.NoError(t, err)
	copied, err := Open(Options{
		Dir: dir, Advertise: moved.addr, Seeds: []string{"peers:" + port}, Secret: []byte("secret"), Dial: r.network.Dial,
		Resolve: func(context.Context, string) ([]string, error) { return []string{ip}, nil },
		TLS: func(host string, seeds ...string) *tls.Config {
			if len(seeds) > 0 {
				host = seeds[0]
			}
			return &tls.Config{ServerName: host, RootCAs: roots}
		},
	})
	if err == nil {
		require.NoError(t, copied.Close())
	}
	require.NoError(t, dir.Close())
	require.ErrorContains(t, err, "is one of two copies")
}

// certificateFor returns a self-signed certificate for a DNS name, and a pool that trusts it.
func certificateFor(t *testing.T, name string) (tls.Certificate, *x509.CertPool) {
	public, private, err := ed25519.GenerateKey(rand.Reader)
	require.NoError(t, err)
	template := &x509.Certificate{DNSNames: []string{name}, NotAfter: time.Now().Add(time.Hour)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
	require.NoError(t, err)
	parsed, err := x509.ParseCertificate(der)
	require.NoError(t, err)
	roots := x509.NewCertPool()
	roots.AddCert(parsed)
	return tls.Certificate{Certificate: [][]byte{der}, PrivateKey: private}, roots
}
