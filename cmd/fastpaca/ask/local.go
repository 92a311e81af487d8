package ask

import (
	"cmp"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"sync"

	"github.com/fastpaca/context-store/internal/pipe"
	"github.com/fastpaca/context-store/internal/utf"
)

// localURL returns the URL of the server whose environment the command has.
func localURL(env func(string) string) string {
	plain := DefaultURL(env("FASTPACA_LISTEN"))
	if env("FASTPACA_TLS_MODE") != "require" {
		return plain
	}
	// The node's certificate is for its advertised host, and rarely for 127.0.0.1.
	return "https://" + cmp.Or(env("FASTPACA_ADVERTISE"), strings.TrimPrefix(plain, "http://"))
}

var clusterCAOnce sync.Once

// trustClusterCAOnce only warns of a CA that it cannot read. The variable may be meant for a server
// with other permissions, while the command's address needs no more than the system's CAs.
func trustClusterCAOnce(stderr io.Writer) {
	clusterCAOnce.Do(func() {
		err := trustClusterCA()
		if err != nil {
			fmt.Fprintf(stderr, "warning: FASTPACA_CLUSTER_TLS_CA: %v; only the system's CAs are trusted\n", err)
		}
	})
}

// trustClusterCA makes the command trust FASTPACA_CLUSTER_TLS_CA beside the system's CAs. It changes
// http.DefaultTransport, of which all clients of the commands are copies.
func trustClusterCA() error {
	path := os.Getenv("FASTPACA_CLUSTER_TLS_CA")
	transport, ok := http.DefaultTransport.(*http.Transport)
	if path == "" || !ok {
		return nil
	}
	if pipe.Is(path) { // its content is for the server, and may be gone
		return fmt.Errorf("%s is not a regular file", path)
	}
	text, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	pool, err := x509.SystemCertPool()
	if err != nil {
		pool = x509.NewCertPool() // a machine without CAs of its own
	}
	pool.AppendCertsFromPEM(utf.CutMark(text))
	transport.TLSClientConfig = &tls.Config{RootCAs: pool}
	return nil
}
