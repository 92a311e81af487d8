package httpd

import (
	"bytes"
	"encoding/json"
	"errors"

	"github.com/valyala/fasthttp"

	"github.com/fastpaca/context-store/cluster"
	"github.com/fastpaca/context-store/cluster/backup"
	"github.com/fastpaca/context-store/cluster/standby"
	"github.com/fastpaca/context-store/store"
)

const binaryType = "application/octet-stream"

// replacePurge is the step of restore --replace that purges a context, as the audit log sees it.
var replacePurge = operation{method: fasthttp.MethodPost, audit: "purge"}

// serveBackup answers POST /v1/cluster/backup, through which the backup and restore commands read
// and load contexts. Package cluster/backup defines the bodies.
func (s *Server) serveBackup(ctx *fasthttp.RequestCtx, w *work) error {
	if string(ctx.Request.Header.ContentType()) != binaryType {
		return errUnsupportedMediaType.New(backup.ErrRequest.Error())
	}
	if s.cfg.Backup == nil {
		return store.ErrUnavailable.New("this server was started without support for backups")
	}
	out, about, err := s.cfg.Backup(beginBody(ctx, fasthttp.StatusOK), ctx.Request.Body())
	if about.ID != "" {
		w.ID = []byte(about.ID)
	}
	if about.Purge {
		w.operation = &replacePurge
	}
	if err != nil {
		return recoveryError(err)
	}
	ctx.SetContentType(binaryType)
	return respond(ctx, out)
}

// servePromote answers POST /v1/cluster/promote with the progress or the outcome of the promotion.
func (s *Server) servePromote(ctx *fasthttp.RequestCtx, _ *work) error {
	return s.promote(ctx, standby.Options{})
}

// servePromotion serves POST /v1/cluster/promotion, which is servePromote with options.
func (s *Server) servePromotion(ctx *fasthttp.RequestCtx, _ *work) error {
	const fields = `"dry_run" (boolean), "skip_purges" (strings), "skip_purges_from" and "skip_purges_to" (RFC 3339 times)`
	var opt standby.Options
	if err := decodeOptions(ctx, &opt, fields); err != nil {
		return err
	}
	if err := opt.Check(); err != nil {
		return errInvalidJSON.New(err.Error() + "; nothing was done")
	}
	return s.promote(ctx, opt)
}

// decodeOptions reads the body of an operation that a misspelled option must not start.
func decodeOptions(ctx *fasthttp.RequestCtx, opt any, fields string) error {
	text, err := jsonBody(ctx)
	if err != nil {
		return err
	}
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.DisallowUnknownFields()
	_, query := target(ctx)
	if decoder.Decode(opt) != nil || decoder.More() || len(query) > 0 {
		return errInvalidJSON.New("send no query, and an object with only " + fields + "; nothing was done")
	}
	return nil
}

func (s *Server) promote(ctx *fasthttp.RequestCtx, opt standby.Options) error {
	report, err := []byte(`{"state":"active"}`), error(nil) // only a cluster.Node can be in standby
	if s.cfg.Promote != nil {
		report, err = s.cfg.Promote(opt)
	}
	if err != nil {
		return recoveryError(err)
	}
	return respond(ctx, append(beginBody(ctx, fasthttp.StatusOK), report...))
}

func recoveryError(err error) error {
	switch {
	case errors.Is(err, backup.ErrRequest):
		return errInvalidRequest.New(err.Error())
	case errors.Is(err, cluster.ErrOlder):
		return store.NeedsUpgrade("this call")
	default:
		return store.ErrUnavailable.New(err.Error())
	}
}
