package convtest

import "slices"

// step checks a step of Gemini's Interactions API. r.who is "user", "model", or "thought" once the
// model's reply has a signed thought.
func (r *ready) step(m object) {
	typ := str(m, "type")
	r.want(r.who != "" || typ == "user_input", "the model begins")
	r.want(typ != "" && m["role"] == nil, "no step: %v", m)
	switch typ {
	case "user_input", "model_output":
		r.only(m, "type", "content")
		r.settled()
		r.stepContent(m["content"])
		if typ == "user_input" {
			r.who = "user"
		} else if r.who != "thought" {
			r.who = "model"
		}
	case "thought":
		r.want(str(m, "signature") != "", "a thought without a signature")
		r.who = "thought"
	case "function_call":
		r.only(m, "type", "id", "name", "arguments", "signature")
		r.want(r.who == "thought" || m["signature"] != nil, "a call without a signed thought")
		_, isObject := m["arguments"].(object)
		r.want(isObject, "arguments %v", m["arguments"])
		r.call(str(m, "id"), str(m, "name"), m["arguments"])
	case "function_result":
		r.only(m, "type", "call_id", "name", "result", "is_error")
		r.want(m["result"] != nil, "no result")
		r.result(str(m, "call_id"))
		r.who = "user"
	}
}

func (r *ready) stepContent(content any) {
	_, isList := content.([]any)
	r.want(isList, "content %v", content)
	r.content(content, func(p object) {
		if p["type"] == "text" {
			r.text(p["text"])
			return
		}
		r.want(slices.Contains([]string{"image", "audio", "video", "document"}, str(p, "type")), "part %v", p)
		r.want(p["uri"] != nil || p["data"] != nil && p["mime_type"] != nil, "file %v", p)
	})
}
