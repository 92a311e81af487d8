package diskwait

import "github.com/fastpaca/context-store/wal/walfs"

// readMax is the most bytes that count as one read, so that a large record does not look slow.
const readMax = 1 << 20

// TimeReads returns a file system that measures in g how long existing files take to open and to
// read. It times only those calls, so that decoding on a busy CPU does not count.
func TimeReads(fs walfs.FS, g *Gauge) walfs.FS { return timedFS{fs, g} }

type timedFS struct {
	walfs.FS
	gauge *Gauge
}

func (d timedFS) Open(name string) (walfs.File, error) {
	defer d.gauge.Begin().End()
	f, err := d.FS.Open(name)
	if err != nil {
		return nil, err
	}
	return timedFile{f, d.gauge}, nil
}

type timedFile struct {
	walfs.File
	gauge *Gauge
}

func (f timedFile) ReadAt(p []byte, off int64) (int, error) {
	done := 0
	for {
		op := f.gauge.Begin()
		n, err := f.File.ReadAt(p[done:min(done+readMax, len(p))], off+int64(done))
		op.End()
		done += n
		if err != nil || done == len(p) {
			return done, err
		}
	}
}
