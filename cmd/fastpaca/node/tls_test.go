package node

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"fmt"
	"io"
	"math/big"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/fastpaca/context-store/internal/ops"
	"github.com/stretchr/testify/require"
)

// authority signs certificates for tests.
type authority struct {
	cert *x509.Certificate
	key  *ecdsa.PrivateKey
}

// newAuthority makes one that ends at a time.
func newAuthority(t *testing.T, ends time.Time) *authority {
	t.Helper()
	a := &authority{}
	a.cert, a.key = issue(t, nil, &x509.Certificate{
		Subject: pkix.Name{CommonName: "authority " + rand.Text()}, NotBefore: ends.AddDate(-10, 0, 0), NotAfter: ends,
		IsCA: true, BasicConstraintsValid: true,
	})
	return a
}

func issue(t *testing.T, by *authority, template *x509.Certificate) (*x509.Certificate, *ecdsa.PrivateKey) {
	t.Helper()
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	require.NoError(t, err)
	template.SerialNumber = big.NewInt(time.Now().UnixNano())
	parent, signer := template, key
	if by != nil {
		parent, signer = by.cert, by.key
	}
	der, err := x509.CreateCertificate(rand.Reader, template, parent, &key.PublicKey, signer)
	require.NoError(t, err)
	cert, err := x509.ParseCertificate(der)
	require.NoError(t, err)
	return cert, key
}

// tlsDir is a directory with a node's TLS files.
type tlsDir string

func (d tlsDir) settings() settings {
	return settings{
		tlsCert: filepath.Join(string(d), "tls.crt"), tlsKey: filepath.Join(string(d), "tls.key"),
		tlsCA: filepath.Join(string(d), "ca.crt"),
	}
}

// put writes a new certificate of the authority a for a node at host.
func (d tlsDir) put(t *testing.T, a *authority, name, host string, begins, ends time.Time) {
	t.Helper()
	d.putFor(t, a, name, host, begins, ends, x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth)
}

// putFor is put with a choice of usages.
func (d tlsDir) putFor(t *testing.T, a *authority, name, host string, begins, ends time.Time, usages ...x509.ExtKeyUsage) {
	t.Helper()
	template := &x509.Certificate{Subject: pkix.Name{CommonName: name}, NotBefore: begins, NotAfter: ends, ExtKeyUsage: usages}
	if ip := net.ParseIP(host); ip != nil {
		template.IPAddresses = []net.IP{ip}
	} else {
		template.DNSNames = []string{host}
	}
	cert, key := issue(t, a, template)
	der, err := x509.MarshalPKCS8PrivateKey(key)
	require.NoError(t, err)
	d.write(t, "tls.crt", "CERTIFICATE", cert.Raw)
	d.write(t, "tls.key", "PRIVATE KEY", der)
	d.write(t, "ca.crt", "CERTIFICATE", a.cert.Raw)
}

func (d tlsDir) write(t *testing.T, name, kind string, der []byte) {
	t.Helper()
	text := pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: der})
	require.NoError(t, os.WriteFile(filepath.Join(string(d), name), text, 0o600))
}

// copyFrom takes one file of another directory.
func (d tlsDir) copyFrom(t *testing.T, other tlsDir, name string) {
	t.Helper()
	text, err := os.ReadFile(filepath.Join(string(other), name))
	require.NoError(t, err)
	require.NoError(t, os.WriteFile(filepath.Join(string(d), name), text, 0o600))
}

// tlsLog gathers the types of log lines.
type tlsLog struct{ types []string }

func (l *tlsLog) say(_ ops.Level, typ, _ string, _ ...any) { l.types = append(l.types, typ) }

// taken returns the types since the last call.
func (l *tlsLog) taken() string {
	defer func() { l.types = nil }()
	return strings.Join(l.types, " ")
}

func (d tlsDir) open(t *testing.T, log *tlsLog) *certificates {
	t.Helper()
	cfg := d.settings()
	c, err := openCertificates(&cfg, log.say)
	require.NoError(t, err)
	return c
}

// shake connects the node of dial to the one of accept, which it reaches at host, and returns the
// names in the certificates that each side saw of the other.
func shake(t *testing.T, dial *tls.Config, accept *tls.Config) (server, client string, err error) {
	t.Helper()
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	require.NoError(t, err)
	defer ln.Close()
	raw, err := net.Dial("tcp", ln.Addr().String())
	require.NoError(t, err)
	defer raw.Close()
	accepted, err := ln.Accept()
	require.NoError(t, err)
	defer accepted.Close()
	s, c := tls.Server(accepted, accept), tls.Client(raw, dial)
	refused := make(chan error, 1)
	go func() {
		err := s.Handshake()
		if err != nil {
			accepted.Close()
		}
		refused <- err
	}()
	if err := c.Handshake(); err != nil {
		raw.Close()
		<-refused
		return "", "", err
	}
	if err := <-refused; err != nil {
		return "", "", err
	}
	if seen := s.ConnectionState().PeerCertificates; len(seen) > 0 {
		client = seen[0].Subject.CommonName
	}
	return c.ConnectionState().PeerCertificates[0].Subject.CommonName, client, nil
}

const tlsHost = "127.0.0.1"

// TestCertificatesAreReadAgain: in whatever order files are renewed, connections work all the time.
func TestCertificatesAreReadAgain(t *testing.T) {
	now := time.Now()
	year := now.AddDate(1, 0, 0)
	old, next := newAuthority(t, year), newAuthority(t, year)
	dir, renewed, log := tlsDir(t.TempDir()), tlsDir(t.TempDir()), &tlsLog{}
	dir.put(t, old, "first", tlsHost, now.Add(-time.Hour), year)
	c := dir.open(t, log)
	expect := func(name, logged string) {
		t.Helper()
		c.look(tlsHost, now)
		require.Equal(t, logged, log.taken())
		server, client, err := shake(t, c.dial()(tlsHost), c.accept())
		require.NoError(t, err)
		require.Equal(t, []string{name, name}, []string{server, client})
	}
	expect("first", "")

	renewed.put(t, old, "second", tlsHost, now.Add(-time.Hour), year)
	dir.copyFrom(t, renewed, "tls.crt")
	expect("first", "certificate_refused")
	expect("first", "") // says it once a day
	dir.copyFrom(t, renewed, "tls.key")
	expect("second", "certificate_renewed")

	// Another authority: its file comes last.
	renewed.put(t, next, "third", tlsHost, now.Add(-time.Hour), year)
	dir.copyFrom(t, renewed, "tls.key")
	dir.copyFrom(t, renewed, "tls.crt")
	expect("second", "certificate_refused")
	dir.copyFrom(t, renewed, "ca.crt")
	expect("third", "certificate_renewed")

	// Gone for a moment, cut short, and back.
	require.NoError(t, os.Remove(c.keyPath))
	expect("third", "certificate_refused")
	require.NoError(t, os.WriteFile(c.keyPath, []byte("-----BEGIN PRI"), 0o600))
	expect("third", "certificate_refused")
	dir.copyFrom(t, renewed, "tls.key")
	expect("third", "")
	require.NoError(t, os.WriteFile(c.caPath, nil, 0o600)) // which does not mean the system's
	expect("third", "certificate_refused")
}

// TestALinkIsFollowed: Kubernetes puts a new directory behind a link, and no file changes.
func TestALinkIsFollowed(t *testing.T) {
	now := time.Now()
	year := now.AddDate(1, 0, 0)
	a, root, log := newAuthority(t, year), t.TempDir(), &tlsLog{}
	link := filepath.Join(root, "data")
	for _, name := range []string{"first", "second"} {
		behind := filepath.Join(root, name)
		require.NoError(t, os.Mkdir(behind, 0o700))
		tlsDir(behind).put(t, a, name, tlsHost, now.Add(-time.Hour), year)
	}
	require.NoError(t, os.Symlink("first", link))
	c := tlsDir(link).open(t, log)
	require.NoError(t, os.Symlink("second", link+"_new"))
	require.NoError(t, os.Rename(link+"_new", link))
	c.look(tlsHost, now)
	require.Equal(t, "certificate_renewed", log.taken())
	require.Equal(t, "second", c.current.Load().pair.Leaf.Subject.CommonName)
}

// TestAMistakeIsNotPutInForce: files that other nodes would refuse do not replace ones that they
// take.
func TestAMistakeIsNotPutInForce(t *testing.T) {
	now := time.Now()
	year := now.AddDate(1, 0, 0)
	a, log, dir := newAuthority(t, year), &tlsLog{}, tlsDir(t.TempDir())
	dir.put(t, a, "good", tlsHost, now.Add(-time.Hour), year)
	c := dir.open(t, log)
	f := func(host string, begins, ends time.Time) {
		t.Helper()
		dir.put(t, a, "bad", host, begins, ends)
		c.look(tlsHost, now)
		require.Equal(t, "certificate_refused", log.taken())
		require.Equal(t, "good", c.current.Load().pair.Leaf.Subject.CommonName)
		require.Len(t, c.warnings(), 1, "a restart would load them")
	}
	f("127.0.0.2", now.Add(-time.Hour), year)
	f("fastpaca-2", now.Add(-time.Hour), year)
	f(tlsHost, now.AddDate(-1, 0, 0), now.Add(-time.Hour))
	f(tlsHost, now.Add(time.Hour), year)
	// Its time comes, with the same files.
	c.look(tlsHost, now.Add(2*time.Hour))
	require.Equal(t, "certificate_renewed", log.taken())
	require.Empty(t, c.warnings())

	// A single node may have a certificate for its clients' name alone.
	dir.put(t, a, "good", "fastpaca.example", now.Add(-time.Hour), year)
	c = dir.open(t, log)
	f("fastpaca.example", now.AddDate(-1, 0, 0), now.Add(-time.Hour))
	dir.put(t, a, "next", "fastpaca.example", now.Add(-time.Hour), year)
	c.look(tlsHost, now)
	require.Equal(t, "certificate_renewed", log.taken())

	// Other nodes still take one that has ended, and not one for another host.
	dir.put(t, a, "good", tlsHost, now.AddDate(-1, 0, 0), now.Add(-time.Hour))
	c = dir.open(t, log)
	f("127.0.0.2", now.Add(-time.Hour), year)
}

// TestCertificatesAsEditorsSaveThem: a byte-order mark would hide the first certificate of a file.
func TestCertificatesAsEditorsSaveThem(t *testing.T) {
	now, log, dir := time.Now(), &tlsLog{}, tlsDir(t.TempDir())
	year := now.AddDate(1, 0, 0)
	dir.put(t, newAuthority(t, year), "good", tlsHost, now.Add(-time.Hour), year)
	cfg := dir.settings()
	save := func(change func(string) string) {
		for _, name := range []string{cfg.tlsCert, cfg.tlsKey, cfg.tlsCA} {
			b, err := os.ReadFile(name)
			require.NoError(t, err)
			require.NoError(t, os.WriteFile(name, []byte(change(string(b))), 0o600))
		}
	}
	save(func(s string) string { return "\xef\xbb\xbf" + strings.ReplaceAll(s, "\n", "\r\n") })
	require.Equal(t, "good", dir.open(t, log).current.Load().pair.Leaf.Subject.CommonName)
	save(func(s string) string { return "\xff\xfe" + strings.Join(strings.Split(s, ""), "\x00") + "\x00" })
	_, err := openCertificates(&cfg, log.say)
	require.ErrorContains(t, err, "FASTPACA_CLUSTER_TLS_CA: the file is UTF-16 text; save it as ASCII or UTF-8")
}

// TestRenewalNeedsNoRestart runs a node whose files change.
func TestRenewalNeedsNoRestart(t *testing.T) {
	now := time.Now()
	year := now.AddDate(1, 0, 0)
	a, dir := newAuthority(t, year), tlsDir(t.TempDir())
	dir.put(t, a, "first", tlsHost, now.Add(-time.Hour), year)
	files := dir.settings()
	env := map[string]string{
		"FASTPACA_CLUSTER_TLS_CERT": files.tlsCert, "FASTPACA_CLUSTER_TLS_KEY": files.tlsKey,
		"FASTPACA_CLUSTER_TLS_CA": files.tlsCA,
	}
	edit := func(cfg *settings) { cfg.tlsEvery = 10 * time.Millisecond }
	pool := x509.NewCertPool()
	pool.AddCert(a.cert)
	ends := func(url string) string {
		resp, err := http.Get(url + "/metrics")
		require.NoError(t, err)
		defer resp.Body.Close()
		text, err := io.ReadAll(resp.Body)
		require.NoError(t, err)
		_, value, _ := strings.Cut(string(text), "\nfastpaca_tls_certificate_end_timestamp_seconds ")
		value, _, _ = strings.Cut(value, "\n")
		return value
	}
	runServingWith(t, env, edit, func(url string, _ func()) {
		seen := func() string {
			c, err := tls.Dial("tcp", strings.TrimPrefix(url, "http://"), &tls.Config{RootCAs: pool})
			require.NoError(t, err)
			defer c.Close()
			return c.ConnectionState().PeerCertificates[0].Subject.CommonName
		}
		require.Equal(t, "first", seen())
		require.Equal(t, fmt.Sprintf("%g", float64(year.Unix())), ends(url))
		dir.put(t, a, "second", tlsHost, now.Add(-time.Hour), year.Add(-time.Hour))
		require.Eventually(t, func() bool { return seen() == "second" }, patience, 10*time.Millisecond)
		require.Equal(t, fmt.Sprintf("%g", float64(year.Unix()-3600)), ends(url))
	})
}

// TestTheEndIsAnnounced: a warning in time and then once a day, until the certificate is renewed.
func TestTheEndIsAnnounced(t *testing.T) {
	const day = 24 * time.Hour
	now := time.Now().UTC().Truncate(time.Second) // without summer time
	f := func(authorityDays, days int, begun time.Duration, want map[time.Duration]string) {
		t.Helper()
		a, dir, log := newAuthority(t, now.AddDate(0, 0, authorityDays)), tlsDir(t.TempDir()), &tlsLog{}
		dir.put(t, a, "n1", tlsHost, now.Add(-begun), now.AddDate(0, 0, days))
		c := dir.open(t, log)
		for hour := range 24 * (min(authorityDays, days) + 2) {
			after := time.Duration(hour) * time.Hour
			c.remind(now.Add(after))
			require.Equal(t, want[after], log.taken(), "after %v", after)
		}
		c.remind(now.Add(1000 * day))
		log.taken()
		dir.put(t, newAuthority(t, now.AddDate(9, 0, 0)), "n1", tlsHost, now, now.AddDate(9, 0, 0))
		c.look(tlsHost, now.Add(1000*day))
		c.remind(now.Add(1000 * day))
		require.Equal(t, "certificate_renewed", log.taken())
	}
	const soon, ended = "certificate_ends_soon", "certificate_ended"
	at := func(hours int) time.Duration { return time.Duration(hours) * time.Hour }
	f(1000, 16, 80*day, map[time.Duration]string{
		at(49): soon, at(73): soon, at(97): soon, at(121): soon, at(145): soon, at(169): soon, at(193): soon, at(217): soon,
		at(241): soon, at(265): soon, at(289): soon, at(313): soon, at(337): soon, at(361): soon, at(384): ended, at(408): ended,
	})
	// One for five days has its warning on the last of them.
	f(1000, 5, 0, map[time.Duration]string{at(97): soon, at(120): ended, at(144): ended})
	// Its authority ends before it.
	f(1, 400, 0, map[time.Duration]string{at(0): soon, at(24): ended, at(48): ended})
}

// TestRenewalAfterTheEnd: a node with a new certificate and one whose certificate has ended connect
// in both directions, for a while; strangers do not.
func TestRenewalAfterTheEnd(t *testing.T) {
	const day = 24 * time.Hour
	now := time.Now()
	ours, log := newAuthority(t, now.Add(1000*day)), &tlsLog{}
	with := func(a *authority, host string, begins, ends time.Duration) *certificates {
		t.Helper()
		dir := tlsDir(t.TempDir())
		dir.put(t, a, "n", host, now.Add(begins), now.Add(ends))
		dir.write(t, "ca.crt", "CERTIFICATE", ours.cert.Raw)
		return dir.open(t, log)
	}
	renewed := with(ours, tlsHost, -time.Hour, 400*day)
	f := func(toIt, fromIt bool, other *certificates) {
		t.Helper()
		_, _, err := shake(t, renewed.dial()(tlsHost), other.accept())
		require.Equal(t, toIt, err == nil, "to it: %v", err)
		_, _, err = shake(t, other.dial()(tlsHost), renewed.accept())
		require.Equal(t, fromIt, err == nil, "from it: %v", err)
	}
	f(true, true, with(ours, tlsHost, -400*day, -time.Minute))
	f(true, true, with(ours, tlsHost, -400*day, -29*day))
	f(false, false, with(ours, tlsHost, -400*day, -31*day))
	f(true, true, with(ours, tlsHost, -3*day, -day)) // for two days
	f(false, false, with(ours, tlsHost, -5*day, -3*day))
	f(false, false, with(ours, tlsHost, time.Hour, day)) // not valid yet

	// It is the right host and the right authority still that count. A client has no host, and Go
	// sends no certificate that the other side did not ask for.
	f(false, true, with(ours, "127.0.0.2", -400*day, -time.Minute))
	f(false, true, with(newAuthority(t, now.Add(1000*day)), tlsHost, -400*day, -time.Minute))

	stranger := with(newAuthority(t, now.Add(1000*day)), tlsHost, -400*day, 400*day)
	insists := stranger.dial()(tlsHost)
	insists.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
		return &stranger.current.Load().pair, nil
	}
	_, _, err := shake(t, insists, renewed.accept())
	require.ErrorContains(t, err, "unknown authority")

	// Everything ends with its authority, and counts for as long.
	for days, want := range map[time.Duration]bool{1: true, 31: false} {
		ours = newAuthority(t, now.Add(-days*day))
		one, other := with(ours, tlsHost, -400*day, 100*day), with(ours, tlsHost, -400*day, -days*day)
		_, _, err := shake(t, one.dial()(tlsHost), other.accept())
		require.Equal(t, want, err == nil, "%v", err)
		_, _, err = shake(t, other.dial()(tlsHost), one.accept())
		require.Equal(t, want, err == nil, "%v", err)
	}

	// An authority that was renewed after the end counts for certificates that it had signed
	// before.
	ours = newAuthority(t, now.Add(1000*day))
	ended := with(ours, tlsHost, -400*day, -2*day)
	again := *ours.cert
	again.NotBefore = now.Add(-time.Hour)
	der, err := x509.CreateCertificate(rand.Reader, &again, &again, &ours.key.PublicKey, ours.key)
	require.NoError(t, err)
	ours.cert, err = x509.ParseCertificate(der)
	require.NoError(t, err)
	renewed = with(ours, tlsHost, -time.Hour, 400*day)
	f(true, true, ended)

	// Clients keep to the end.
	pool := x509.NewCertPool()
	pool.AddCert(ours.cert)
	_, _, err = shake(t, &tls.Config{RootCAs: pool, ServerName: tlsHost}, ended.accept())
	require.ErrorContains(t, err, "expired")
}

// TestCertificateForServersOnly: a node dials without a certificate that other nodes would reject.
func TestCertificateForServersOnly(t *testing.T) {
	now := time.Now()
	year := now.AddDate(1, 0, 0)
	const server, client = x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth
	f := func(a *authority, presented string, usages ...x509.ExtKeyUsage) {
		t.Helper()
		dir := tlsDir(t.TempDir())
		dir.putFor(t, a, "n1", tlsHost, now.Add(-time.Hour), year, usages...)
		c := dir.open(t, &tlsLog{})
		_, seen, err := shake(t, c.dial()(tlsHost), c.accept())
		require.NoError(t, err)
		require.Equal(t, presented, seen)
	}
	root := newAuthority(t, year)
	f(root, "", server)
	f(root, "n1", server, client)
	f(root, "n1", x509.ExtKeyUsageAny)
	f(root, "n1")

	limited := &authority{}
	limited.cert, limited.key = issue(t, root, &x509.Certificate{
		Subject: pkix.Name{CommonName: "for servers"}, NotBefore: now.Add(-time.Hour), NotAfter: year,
		IsCA: true, BasicConstraintsValid: true, ExtKeyUsage: []x509.ExtKeyUsage{server},
	})
	f(limited, "", server, client)
}

// TestCertificateForTheNameOfASeed: discovery dials the addresses of a name.
func TestCertificateForTheNameOfASeed(t *testing.T) {
	now := time.Now()
	year := now.AddDate(1, 0, 0)
	a := newAuthority(t, year)
	f := func(trusted bool, name string, seeds ...string) {
		t.Helper()
		dir := tlsDir(t.TempDir())
		dir.put(t, a, "n1", name, now.Add(-time.Hour), year)
		c := dir.open(t, &tlsLog{})
		_, _, err := shake(t, c.dial()(tlsHost, seeds...), c.accept())
		require.Equal(t, trusted, err == nil, "%s as %q: %v", name, seeds, err)
	}
	f(true, "fastpaca-1", "fastpaca-1")
	f(true, "*.fastpaca-peers", "fastpaca-peers")
	f(true, tlsHost, "fastpaca-1")
	f(false, "fastpaca-1")
	f(false, "fastpaca-2", "fastpaca-1")
	f(false, "*.other", "fastpaca-peers")
}
