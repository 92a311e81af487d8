package httpd

import (
	"strconv"

	"github.com/fastpaca/context-store/shard/state"
	"github.com/valyala/fasthttp"
)

// An import is an append (POST .../messages?import=true) of messages that have a history elsewhere.
// Each brings its own seq and inserted_at, as GET .../messages showed them, and keeps both. The
// messages can be read again byte for byte.
//
// seq is the guard as well. The messages of one request must be consecutive, and the first must be
// the context's next; otherwise a 409 conflict tells last_seq. So a client that does not know
// whether a request arrived sends it again, or asks for last_seq and goes on behind it. No message
// is doubled and none is skipped.

// importSlack is how much larger than MaxBodyBytes the body of an import may be. The server adds
// about 120 bytes to a message, so one that just fitted when it was sent is longer when it is
// imported.
const importSlack = 1 << 10

// importQuery tells an import before its request is parsed. Other requests that contain it get the
// slack, too.
var importQuery = []byte("import=true")

// writeSeqConflict is the 409 of an import that does not follow the newest message.
func writeSeqConflict(ctx *fasthttp.RequestCtx, first uint64, r *state.Result) {
	dst := beginBody(ctx, errConflict.status)
	dst = append(dst, `{"error":"conflict","message":"the import begins at seq `...)
	dst = strconv.AppendUint(dst, first, 10)
	dst = append(dst, ` but the context's newest message has seq `...)
	dst = strconv.AppendUint(dst, r.LastSeq, 10)
	dst = append(dst, `; continue after that message","version":`...)
	dst = strconv.AppendUint(dst, r.Version, 10)
	dst = append(dst, `,"last_seq":`...)
	dst = strconv.AppendUint(dst, r.LastSeq, 10)
	endBody(ctx, append(dst, '}'))
}
