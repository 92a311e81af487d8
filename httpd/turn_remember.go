package httpd

import (
	"slices"

	"github.com/fastpaca/context-store/internal/feature/gateway/turns"
	"github.com/fastpaca/context-store/ring"
)

// maxFingerprinted bounds the versions of a message that a purge reads for their fingerprints.
const maxFingerprinted = 64

// rememberPurged keeps the fingerprints of messages that are about to be purged, newest first, so
// that the gateway knows their copies. No turn has read the newest reply, and after a restart none
// has read any message.
func (s *Server) rememberPurged(w *work, seqs []ring.Range) {
	history := past{s: s, ctx: s.acquireContext(), w: w}
	defer s.releaseContext(history.ctx)
	log := turnLog{past: &history, identity: contextIdentity(w.id, incarnationOf(&w.view))}
	left := maxFingerprinted
	for _, r := range slices.Backward(seqs) {
		for seq := min(r.To, w.view.Last); seq >= max(r.From, 1) && left > 0; seq-- {
			left--
			if log.CountPurged(seq, seq) > 0 {
				continue // a repeated purge would remember the placeholder
			}
			json, ok := history.message(seq)
			if !ok {
				// The purge goes ahead, and copies are found by their position.
				return
			}
			s.turns.Memory.Put(log.readKey(seq), turns.Fingerprint(json))
		}
	}
}
