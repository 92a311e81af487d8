package released

import (
	"fmt"
	"net/url"
	"strings"
)

// StoreSettings make rare things frequent: history files after four messages of a context,
// snapshots after 4 KiB of log, and contexts that leave memory soon. They also turn the gateway on.
func StoreSettings() []string {
	return []string{
		"FASTPACA_TAIL_KEEP=4", "FASTPACA_PARK_AFTER_MS=500", "FASTPACA_SNAPSHOT_LOG_BYTES=4096",
		"FASTPACA_WAL_SEGMENT_BYTES=4194304", "FASTPACA_MAX_BODY_BYTES=1048576",
		// The recorded fingerprints of purged messages are encrypted with this key.
		"FASTPACA_OPENAI_API_KEY=recorded", "FASTPACA_OPENAI_BASE_URL=" + providerURL(),
	}
}

// Store is the requests that fill a data directory, and those that read it.
type Store struct {
	Writes []Exchange
	// Padding adds to the log of each context more than FASTPACA_SNAPSHOT_LOG_BYTES, and changes
	// nothing that reads show. With it the contexts lie in snapshots, without it most of them lie
	// in the log.
	Padding []Exchange
	Last    []Exchange // writes behind the snapshots
	History []Exchange // messages, metadata, versions, keys: what never changes
	Windows []Exchange // messages for a model
}

// NewStore reads the writes from file, and adds the crowd, the contexts "long" and "pieces", and
// the reads of every context.
func NewStore(file string) (*Store, error) {
	sessions, err := Load(file)
	if err != nil {
		return nil, err
	}
	if len(sessions) != 3 {
		return nil, fmt.Errorf("%s: want writes, last writes and refused writes", file)
	}
	s := &Store{
		Writes: sessions[0].Exchanges, Last: sessions[1].Exchanges, History: sessions[2].Exchanges,
	}
	known := map[string]bool{}
	for i, e := range s.Writes {
		if e.Method == "PUT" && !known[e.Path] && strings.Count(e.Path, "/") == 3 {
			known[e.Path] = true
			s.read(e.Path)
		}
		// Sent again, these write nothing: a key gets its first answer, and a guard refuses.
		hasKeyOrGuard := e.Headers["Idempotency-Key"] != "" || e.Headers["If-None-Match"] != ""
		if hasKeyOrGuard || strings.Contains(e.Body, `"if_version"`) {
			e.Name = fmt.Sprintf("write %d again", i+1)
			s.History = append(s.History, e)
		}
	}
	s.crowd()
	s.long()
	s.pieces()
	s.History = append(s.History, read("/v1/contexts?limit=1000"))
	return s, nil
}

func read(path string) Exchange { return Exchange{Name: path, Method: "GET", Path: path} }

func contextPath(id string) string { return "/v1/contexts/" + url.PathEscape(id) }

// read adds the reads of the context at path, and its padding.
func (s *Store) read(path string) {
	for _, query := range []string{
		"", "/messages?limit=1000", "/messages?from_seq=3&limit=2",
		"/messages?view=live&limit=1000", "/tail?limit=3", "/tail?limit=2&offset=2",
	} {
		s.History = append(s.History, read(path+query))
	}
	s.Windows = append(s.Windows, read(path+"/context"))
	for _, budget := range []int{10, 40, 150} {
		s.Windows = append(s.Windows, read(fmt.Sprintf("%s/context?budget_tokens=%d", path, budget)))
	}
	for _, value := range []string{quote(strings.Repeat("padding ", 700)), "null"} {
		body := `{"metadata":{"padding":` + value + `}}`
		s.Padding = append(s.Padding, Exchange{Method: "PATCH", Path: path + "/metadata", Body: body})
	}
}

// long adds a context of which most messages leave memory for history files. That takes more than
// 1 MiB of them, and a policy that lets them go from the window.
func (s *Store) long() {
	const messages, batch, lines = 200, 10, 400
	path := contextPath("long")
	config := `{"token_budget":1000,"policy":{"strategy":"last_n","config":{"limit":10}}}`
	s.Writes = append(s.Writes, Exchange{Method: "PUT", Path: path, Body: config})
	for first := 1; first <= messages; first += batch {
		var all []string
		for i := first; i < first+batch; i++ {
			log := strings.Repeat(fmt.Sprintf("%04d GET /trains 200\n", i), lines)
			part := `{"type":"log","lines":` + quote(log) + `}`
			all = append(all, fmt.Sprintf(`{"role":"user","parts":[%s],"token_count":%d}`, part, 100+i))
		}
		body := `{"messages":[` + strings.Join(all, ",") + `]}`
		s.Writes = append(s.Writes, Exchange{Method: "POST", Path: path + "/messages", Body: body})
	}
	for _, query := range []string{
		"", "/messages?from_seq=1&limit=1", "/messages?from_seq=57&limit=1", "/tail?limit=1&offset=100",
	} {
		s.History = append(s.History, read(path+query))
	}
	s.Windows = append(s.Windows, read(path+"/context?budget_tokens=300"))
}

// PiecesID is the context that the cold tier stores in pieces.
const PiecesID = "pieces"

// pieces adds a context whose window is so large that the cold tier stores it in several pieces.
// The export shows that all of its messages are there.
func (s *Store) pieces() {
	const messages, lines = 40, 200
	path := contextPath(PiecesID)
	s.Writes = append(s.Writes, Exchange{Method: "PUT", Path: path, Body: `{"policy":{"strategy":"manual"}}`})
	for i := 1; i <= messages; i++ {
		text := quote(strings.Repeat(fmt.Sprintf("%04d GET /buses 200\n", i), lines))
		body := `{"message":{"role":"user","parts":[{"type":"text","text":` + text + `}],"token_count":100}}`
		s.Writes = append(s.Writes, Exchange{Method: "POST", Path: path + "/messages", Body: body})
	}
	s.History = append(s.History, read(path), read(path+"/messages?from_seq=17&limit=1"))
	s.Windows = append(s.Windows, read(path+"/context?budget_tokens=150"))
}
