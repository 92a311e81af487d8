package convtest

import (
	"maps"
	"slices"
	"strings"
)

// references has what the messages so far offer to later ones.
type references struct {
	documents, searchResults []object
	pages                    map[string]bool // of web searches
	programs                 map[string]bool // that have no output yet
	running                  map[string]bool // calls that may get another result
	blocks                   int
	compacted, shortMark     bool
}

// nested calls visit with a block, and with those in its content.
func nested(v any, visit func(object)) {
	switch v := v.(type) {
	case []any:
		for _, e := range v {
			nested(e, visit)
		}
	case object:
		visit(v)
		nested(v["content"], visit)
		nested(v["toolResult"], visit)
	}
}

// checkReferences applies the rules for parts that depend on other parts. next is the message after
// m, nil at the end.
func (r *ready) checkReferences(m, next object) {
	if r.refs.pages == nil {
		r.refs = references{pages: map[string]bool{}, programs: map[string]bool{}, running: map[string]bool{}}
	}
	switch r.format {
	case "anthropic":
		if m["role"] == "system" && m["output_config"] == nil {
			r.want(r.who == "user" || r.who == "system", "a system message after %q", r.who)
			r.want(next["role"] != "user", "a system message before the user's")
		}
		nested(m["content"], r.anthropicBlock)
	case "bedrock":
		nested(m["content"], r.bedrockBlock)
	case "responses":
		r.program(m, str(m, "call_id"), m["type"] == "program", m["type"] == "program_output")
		r.want(m["call_id"] != "", "an empty call_id")
		nested(m["content"], func(p object) { r.picture(str(p, "image_url")) })
	case "openai", "openai-strict":
		calls, _ := m["tool_calls"].([]any)
		r.want(len(calls) < 2 || r.format == "openai" || r.last, "parallel calls")
		parts, isList := m["content"].([]any)
		r.want(!isList || len(parts) > 0, "an empty list as content")
		nested(parts, func(p object) {
			image, _ := p["image_url"].(object)
			r.picture(str(image, "url"))
		})
	case "gemini":
		nested(m["parts"], func(p object) {
			result, _ := p["functionResponse"].(object)
			r.want(result["parts"] != nil || !hasKey(result["response"], "$ref"), `"$ref" in a response`)
		})
	}
}

func hasKey(v any, key string) bool {
	has := func(e any) bool { return hasKey(e, key) }
	switch v := v.(type) {
	case []any:
		return slices.ContainsFunc(v, has)
	case object:
		return v[key] != nil || slices.ContainsFunc(slices.Collect(maps.Values(v)), has)
	}
	return false
}

// picture checks the address of an image for OpenAI.
func (r *ready) picture(url string) {
	r.want(!strings.HasSuffix(url, ";base64,"), "an empty image")
	r.want(!strings.HasPrefix(url, "data:image/heic") && !strings.HasPrefix(url, "data:image/svg"), "an image of the type %.20s", url)
}

// program checks a part that may begin a program, be called by one, or end one.
func (r *ready) program(p object, id string, begins, ends bool) {
	caller, _ := p["caller"].(object)
	if name := str(caller, "tool_id") + str(caller, "caller_id"); name != "" {
		r.want(r.refs.programs[name], "the caller %q is missing", name)
	}
	if begins {
		r.refs.programs[id] = true
	}
	if ends {
		r.want(r.refs.programs[id], "an output without its program %q", id)
		delete(r.refs.programs, id)
	}
}

func (r *ready) anthropicBlock(p object) {
	refs, typ := &r.refs, str(p, "type")
	refs.blocks++
	r.program(p, str(p, "id")+str(p, "tool_use_id"), typ == "server_tool_use" || typ == "mcp_tool_use", strings.HasSuffix(typ, "_tool_result"))
	switch typ {
	case "document":
		refs.documents = append(refs.documents, p)
	case "search_result":
		refs.searchResults = append(refs.searchResults, p)
	case "web_search_result":
		refs.pages[str(p, "url")] = true
	case "compaction":
		refs.compacted = true
		r.want(refs.blocks == 1 || p["signature"] == nil, "a signed compaction block after other blocks")
	case "image":
		source, _ := p["source"].(object)
		r.want(source["data"] != "", "an empty image")
	case "tool_result":
		nested(p["content"], func(inner object) {
			r.want(p["is_error"] != true || inner["type"] == "text", "%v in an error", inner["type"])
		})
	}
	if mark, ok := p["cache_control"].(object); ok {
		r.want(mark["ttl"] != "1h" || !refs.shortMark, "a long cache mark after a short one")
		refs.shortMark = refs.shortMark || mark["ttl"] != "1h"
	}
	citations, _ := p["citations"].([]any)
	nested(citations, func(c object) {
		switch c["type"] {
		case "web_search_result_location":
			r.want(refs.pages[str(c, "url")], "no search has found %v", c["url"])
		case "search_result_location":
			source := r.cited(refs.searchResults, c["search_result_index"])
			r.want(source["source"] == c["source"], "a citation of %v names %v", c["source"], source["source"])
		default:
			document := r.cited(refs.documents, c["document_index"])
			source, _ := document["source"].(object)
			r.want(document["title"] == c["document_title"], "a citation of %v names %v", c["document_title"], document["title"])
			r.want(source["type"] != "text" || strings.Contains(str(source, "data"), str(c, "cited_text")), "the document lacks %q", c["cited_text"])
		}
	})
}

func (r *ready) bedrockBlock(p object) {
	if document, ok := p["document"].(object); ok {
		r.refs.documents = append(r.refs.documents, document)
	}
	cited, _ := p["citationsContent"].(object)
	nested(cited["citations"], func(c object) {
		location, _ := c["location"].(object)
		for _, at := range location {
			if index := at.(object)["documentIndex"]; index != nil {
				document := r.cited(r.refs.documents, index)
				r.want(document["name"] == c["title"], "a citation of %v names %v", c["title"], document["name"])
			}
		}
	})
}

// cited returns the source with an index, nil if there is none.
func (r *ready) cited(sources []object, index any) object {
	i, ok := index.(float64)
	if !ok || int(i) >= len(sources) {
		r.fault("a citation of source %v among %d", index, len(sources))
		return nil
	}
	return sources[int(i)]
}

// answersAgain reports whether a result is a later one of a call that Claude knows to be running.
func (r *ready) answersAgain(result object) bool {
	id := str(result, "tool_use_id")
	again := r.refs.running[id]
	r.refs.running[id] = result["status"] == "running"
	return again
}
