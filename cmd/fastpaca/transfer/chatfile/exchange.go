package chatfile

import "fmt"

// isExchange reports whether o has a question and its reply, instead of a role and a content.
func (r *reader) isExchange(o object) bool {
	if r.find(o, meansQuestion) < 0 || r.find(o, meansReply) < 0 {
		return false
	}
	hasRole := r.find(o, meansRole) >= 0 || r.typeColumn(o) >= 0 && r.find(o, meansContent) >= 0
	return r.chosen(meansQuestion) || !hasRole && !r.chosen(meansContent) && r.wholeMessage(o) < 0
}

// readExchange reads both messages of such a row. They stay one row, so that no order separates
// them. The question gets the row's id, and the reply its other columns.
func (r *reader) readExchange(p *parsedRow, o object) error {
	var messages []object
	for _, half := range []struct{ meaning, role string }{{meansQuestion, "user"}, {meansReply, "assistant"}} {
		f := r.take(&o, half.meaning)
		switch {
		case f.value.isEmpty(): // a greeting, or a question that is still open
			r.summary.Empty++
		case f.value.text() == "":
			return fmt.Errorf("%q is not text; name the columns with --column question=NAME --column reply=NAME", f.name)
		default:
			messages = append(messages, object{{"role", quoted(half.role)}, {"content", quoted(f.value.text())}})
		}
	}
	if len(messages) == 0 {
		return nil
	}
	if id := r.take(&o, meansID).value.text(); id != "" {
		messages[0] = messages[0].with("id", quoted(id))
	}
	others, err := r.withMetadata(p, o, func(field) bool { return false })
	if err != nil {
		return err
	}
	last := len(messages) - 1
	messages[last] = append(messages[last], others...)
	p.text = messages[0].json()
	p.traits, err = r.inspect(p.text)
	if err != nil || last == 0 {
		return err
	}
	reply := messages[1].json()
	p.text = append(p.text, reply...)
	p.replySize = int32(len(reply))
	return r.h.Check(reply)
}
