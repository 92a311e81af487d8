package kinds

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/fastpaca/context-store/internal/testkit/convtest"
)

// Bounds on the size of requests, in percent of the budget.
const (
	// MostPercent is the limit of any request.
	MostPercent = 102
	// FullPercent is what the fullest request to each provider must reach.
	FullPercent = 85
	// newestPercent is the end of a chat that each request must have whole. A cut leaves far more.
	newestPercent = 10
)

// Rule is a requirement on requests. Its value names a violation in the table.
type Rule string

// The rules.
const (
	Fits      Rule = "overflow"
	IsFull    Rule = "underused"
	IsValid   Rule = "invalid"
	HasTask   Rule = "no task"
	IsSettled Rule = "looks open"
	HasNewest Rule = "newest lost"
	HidesNote Rule = "note read"
	CachePays Rule = "cache costs"
)

// Fault is a violation of a rule.
type Fault struct {
	Rule   Rule
	Detail string
}

// Judge returns the faults of a request. history has all messages of the chat until then.
func Judge(r *Request, history []Message, budget int) (faults []Fault) {
	check := func(rule Rule, err error) {
		if err != nil {
			faults = append(faults, Fault{rule, err.Error()})
		}
	}
	check(Fits, r.CheckSize(budget))
	check(IsValid, r.checkValid())
	check(HasTask, r.checkTask(history))
	check(IsSettled, r.checkSettled(history))
	check(HasNewest, r.checkNewest(history, budget))
	check(HidesNote, r.checkNotes())
	return faults
}

// CheckSize applies only the rule Fits.
func (r *Request) CheckSize(budget int) error {
	if tokens := r.Tokens(); tokens*100 > budget*MostPercent {
		return fmt.Errorf("%s counts %d tokens in %d messages", r.Model, tokens, len(r.Messages))
	}
	return nil
}

// validName is the pattern in OpenAI's error for a message's name, with that field's maximum length.
var validName = regexp.MustCompile(`^[^\s<|\\/>]{1,64}$`)

func (r *Request) checkValid() error {
	if err := r.checkShape(); err != nil {
		return err
	}
	for _, m := range r.Messages {
		if m.Name == "" {
			continue
		}
		if r.protocol != Chat || !validName.MatchString(m.Name) {
			return fmt.Errorf("the provider rejects the name %q", m.Name)
		}
	}
	// Claude would take a reply at the end for a prefill, which it rejects.
	if len(r.Messages) == 0 || !slices.Contains([]Role{User, Result}, r.Messages[len(r.Messages)-1].Role) {
		return fmt.Errorf("the request ends with neither a question nor a result")
	}
	return nil
}

// checkShape applies the protocol's rules on roles, parts, calls and results.
func (r *Request) checkShape() error {
	err := convtest.Ready(string(r.protocol), `{"messages":`+string(r.list)+`}`)
	joined, isList := err.(interface{ Unwrap() []error })
	if !isList {
		return err
	}
	for _, fault := range joined.Unwrap() {
		// Only Anthropic rejects an empty text. LangChain sends one beside each call.
		isEmptyText := strings.HasSuffix(fault.Error(), ": text ")
		if !isEmptyText || r.protocol == Messages {
			return fmt.Errorf("%.300s", fault)
		}
	}
	return nil
}

// checkTask requires the first question before all else but the system prompt.
func (r *Request) checkTask(history []Message) error {
	first := slices.IndexFunc(r.Messages, func(m Message) bool { return m.Role != System })
	if first < 0 || !r.Messages[first].conveys(history[0]) {
		return fmt.Errorf("the request does not begin with %q", history[0].Text)
	}
	return nil
}

// checkSettled requires that the first question, once it has a reply, is never read without it.
func (r *Request) checkSettled(history []Message) error {
	isReply := func(m Message) bool { return m.Role == Reply }
	question := slices.IndexFunc(r.Messages, func(m Message) bool { return m.conveys(history[0]) })
	answered := slices.IndexFunc(history, isReply)
	if question < 0 || answered < 0 {
		return nil
	}
	for _, m := range r.Messages[question+1:] {
		switch {
		case m.conveys(history[answered]):
			return nil
		case m.Role != Call && m.Role != Result:
			return fmt.Errorf("%q is followed by %.60q, and not by its reply", history[0].Text, m.Text)
		}
	}
	return fmt.Errorf("nothing follows %q", history[0].Text)
}

// checkNewest requires that the request ends as the chat does, with nothing between its messages.
func (r *Request) checkNewest(history []Message, budget int) error {
	// checkNotes reports these.
	read := slices.DeleteFunc(slices.Clone(r.Messages), isNote)
	room := budget * newestPercent / 100
	for i, said := range slices.Backward(history) {
		if said.Role == Note {
			continue
		}
		room -= r.Model.Tokens(said)
		if room < 0 && i < len(history)-1 {
			break
		}
		if len(read) == 0 {
			return fmt.Errorf("the request lacks message %d of %d", i+1, len(history))
		}
		last := read[len(read)-1]
		if !last.conveys(said) {
			return fmt.Errorf("message %d of %d is %s, but the model reads %s", i+1, len(history), said.brief(), last.brief())
		}
		read = read[:len(read)-1]
	}
	return nil
}

func (r *Request) checkNotes() error {
	if i := slices.IndexFunc(r.Messages, isNote); i >= 0 {
		return fmt.Errorf("the model reads %s", r.Messages[i].brief())
	}
	return nil
}

func isNote(m Message) bool { return strings.Contains(m.Text, noteMark) }

// conveys reports whether a message of a request has all of one that was said.
func (m Message) conveys(said Message) bool {
	if m.Role != said.Role || m.CallID != said.CallID || !slices.Equal(m.Files, said.Files) {
		return false
	}
	if said.Role == Call {
		return strings.ReplaceAll(m.Text, " ", "") == strings.ReplaceAll(said.Text, " ", "") // SDKs encode JSON again
	}
	// The speaker is named in the field, or before the text.
	prefix, hasText := strings.CutSuffix(m.Text, said.Text)
	return hasText && strings.Contains(m.Name+prefix, said.Name)
}

func (m Message) brief() string {
	return fmt.Sprintf("{%s %s%s, %d files: %.60q}", m.Role, m.Name, m.CallID, len(m.Files), m.Text)
}
