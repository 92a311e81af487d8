package proc

import (
	"cmp"
	"context"
	"net/netip"
	"time"
)

// StartTimeout bounds the start of a node on a busy machine.
const StartTimeout = time.Minute

// Server describes a node of Fastpaca. Tests and benchmarks start the real binary only through it.
type Server struct {
	Bin  string         // see Binary
	Dir  string         // the data directory
	Env  []string       // further settings, as NAME=value
	Addr netip.AddrPort // where it listens; by default a free port on loopback
	Log  string         // by default Dir + ".log"
	Name string         // in errors; by default "fastpaca"
}

// Start runs the node and returns at once. Use it for the nodes of a cluster, which get ready
// together, and for a node that is expected to fail.
func (s Server) Start() (*Child, error) {
	if !s.Addr.IsValid() {
		addr, err := FreeAddr()
		if err != nil {
			return nil, err
		}
		s.Addr = addr
	}
	return Start(Spec{
		Name: cmp.Or(s.Name, "fastpaca"),
		Args: []string{s.Bin, "server"},
		Env:  append([]string{"FASTPACA_LISTEN=" + s.Addr.String(), "FASTPACA_RAFT_DATA_DIR=" + s.Dir}, s.Env...),
		Log:  cmp.Or(s.Log, s.Dir+".log"),
		Addr: s.Addr,
	})
}

// Serve runs the node and waits until it is ready. After an error, no process is left.
func (s Server) Serve() (*Child, error) {
	child, err := s.Start()
	if err != nil {
		return nil, err
	}
	if _, err := child.WaitReady(context.Background(), "/health/ready", time.Now(), StartTimeout); err != nil {
		child.Kill()
		return nil, err
	}
	return child, nil
}
