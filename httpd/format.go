package httpd

import (
	"strings"

	"github.com/fastpaca/context-store/internal/message"
)

// renderings are the values of the parameter format.
var renderings = message.Formats()

// rendering reads the parameters format, cache and thinking. An empty Format stands for messages as
// they were stored.
func (p *params) rendering() (o message.Options) {
	value, n := p.value("format")
	for _, name := range renderings {
		if string(value) == name {
			o.Format = name
		}
	}
	if n > 1 || len(value) > 0 && o.Format == "" {
		p.reject(`parameter "format" must be one of ` + strings.Join(renderings, ", ") + "; omit it to get the messages as stored")
	}
	value, n = p.value("thinking")
	o.KeepThinking = string(value) == "keep"
	if n > 1 || len(value) > 0 && !o.KeepThinking {
		p.reject(`parameter "thinking" must be keep, given once; by default, thinking that is no longer valid is omitted`)
	}
	o.Cache = p.flag("cache")
	return o
}
