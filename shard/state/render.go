package state

import "github.com/fastpaca/context-store/internal/message"

// CachePlans lets reads of the machine's contexts keep the work of rendering in cache. Call it
// before the machine is shared.
func (m *Machine) CachePlans(cache *message.Cache) { m.plans = cache }

// forgetPlans drops what the cache has of a context after any command that may have removed text.
func (m *Machine) forgetPlans(ctx *Context) {
	switch m.cmd.kind {
	case kindAppend, kindAckArchived, kindReportUsage, kindPatchMetadata, kindClaim, kindPut, kindStopDraft, kindHoldTTL:
	default:
		m.plans.Forget(ctx.id)
	}
}

// Render appends the messages of w, a window of v, in a provider's format: see
// message.Renderer.Append. It sets w.Stable to a number of the rendered messages.
func (v *View) Render(dst []byte, r *message.Renderer, w *Window, o message.Options) ([]byte, []message.Omission) {
	var cache *message.Cache
	if v.ctx.of != nil {
		cache = v.ctx.of.plans
	}
	if o.Stable = w.Stable; !o.KeepThinking && message.CarriesThinking(o.Format) {
		o.StaleThinking.From, o.StaleThinking.To = w.StaleThinking()
	}
	w.Each(r.Add)
	dst, result, err := cache.Append(dst, r, v.ctx.id, o)
	if err != nil {
		panic(err) // the caller has checked the format, and only JSON is stored
	}
	// An edit or a purge since v was taken found nothing to forget yet.
	var now View
	if v.ctx.View(&now); now.Ext != v.Ext || v.ctx.Replaced() {
		cache.Forget(v.ctx.id)
	}
	w.Stable = result.Stable
	return dst, result.Omitted
}
