package cluster

import (
	"context"
	"crypto/tls"
	"slices"
	"sync"
)

// seedNames remembers the addresses that the names among the seeds have led to. Discovery dials
// each address, but a certificate is usually for the name.
type seedNames struct {
	lookUp func(ctx context.Context, host string) ([]string, error)

	mu        sync.Mutex
	addresses map[string][]string // by name, as of its last successful lookup
}

// resolve is Options.Resolve.
func (s *seedNames) resolve(ctx context.Context, name string) ([]string, error) {
	addresses, err := s.lookUp(ctx, name)
	if err == nil {
		s.mu.Lock()
		defer s.mu.Unlock()
		s.addresses[name] = slices.Clone(addresses)
	}
	return addresses, err
}

// of returns the names that lead to an IP address.
func (s *seedNames) of(ip string) (names []string) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for name, addresses := range s.addresses {
		if slices.Contains(addresses, ip) {
			names = append(names, name)
		}
	}
	return names
}

// peerTLS returns peer.Config.TLS. It replaces o.Resolve, to learn the seeds' addresses.
func (o *Options) peerTLS() func(host string) *tls.Config {
	if o.TLS == nil {
		return nil
	}
	names := &seedNames{lookUp: o.Resolve, addresses: map[string][]string{}}
	o.Resolve = names.resolve
	return func(host string) *tls.Config { return o.TLS(host, names.of(host)...) }
}
