package inputs

import (
	_ "embed"
	"strings"

	"github.com/fastpaca/context-store/internal/testkit/unusual"
)

//go:embed testdata/faults.txt
var faultsText string

// Fault is a sequence of requests that has once broken the store.
type Fault struct {
	Name string
	// Requests address the context "c". One with the method VERSION is no request: it raises the
	// state machine version to the number in its body.
	Requests []unusual.Request
}

// Faults returns the sequences of testdata/faults.txt.
func Faults() (faults []Fault) {
	blocks := strings.Split(strings.TrimSpace(faultsText), "\n\n")
	for _, block := range blocks[1:] { // the first describes the file
		lines := strings.Split(block, "\n")
		f := Fault{Name: lines[0]}
		for _, line := range lines[1:] {
			f.Requests = append(f.Requests, parseRequest(line))
		}
		faults = append(faults, f)
	}
	return faults
}

func parseRequest(line string) unusual.Request {
	method, rest, _ := strings.Cut(line, " ")
	if method == "VERSION" {
		return unusual.Request{Method: method, Body: rest}
	}
	path, body, _ := strings.Cut(rest, " ")
	return unusual.Request{Method: method, Path: strings.TrimSuffix("/v1/contexts/c"+path, "/"), Body: body}
}
