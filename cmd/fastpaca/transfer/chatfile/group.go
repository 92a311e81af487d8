package chatfile

import (
	"cmp"
	"errors"
	"iter"
	"slices"
	"strings"
)

// group is the rows of one conversation.
type group struct {
	id        string
	keyColumn string
	// listed says that the rows are a list of messages, whose order has a meaning.
	listed    bool
	leaf      uint64   // the hash of the last message, if the file names it
	metadata  object   // the owners and the title
	askers    []string // the owner columns that a question has filled
	constants []constant
	rows      []row
	earlier   [][]row // see Conversation.Earlier
	identity  []byte  // the metadata that goes into a derived id

	parentColumn string
	linkColumn   string // an unknown column from which rows have their parent
	isTree       bool   // the format says that the parents form a tree
}

// constant is a column that has one value in all rows, unless they are of several conversations or
// branches.
type constant struct {
	name, value string
	risk        risk
	rows        int // that have a value
	// inQuestion says that a user's message has a value. A column that only replies have, such as
	// a rating, cannot tell conversations apart.
	inQuestion bool
	other      string // a second value
	otherAt    Position
}

// risk is what it may mean that a column changes within a conversation.
type risk uint8

const (
	harmless      risk = iota
	unclear            // probably nothing, as with "provider"; the import warns
	mixesChats         // the file is rejected
	mixesBranches      // the same
)

// shownMax bounds the part of a value that is kept for an error message, in bytes.
const shownMax = 256

var (
	// scopeNames are columns within which conversations may be numbered.
	scopeNames = []string{"tenantid", "tenant", "orgid", "organizationid", "workspaceid", "teamid", "projectid", "appid"}
	// authorNames are the same for users. In replies they name the bot.
	authorNames = []string{"senderid", "authorid", "fromid", "createdby", "username", "useremail", "email", "phone", "phonenumber"}
	// personWords are parts of the names of other columns that may identify a user.
	personWords = []string{"user", "person", "customer", "client", "member", "patient", "student", "employee", "visitor", "contact"}
	// keyWords end the names of other columns that may identify a conversation.
	keyWords = []string{"id", "key", "room", "channel", "ticket", "topic"}
	// perMessageWords are parts of the names of columns that describe a single message.
	perMessageWords = []string{
		"model", "token", "usage", "cost", "reason", "status", "latency", "duration", "updated", "edited", "deleted", "rating", "feedback",
		"weight", "messageid", "msgid", "request", "response", "completion", "runid", "trace", "span", "callid", "fileid",
		"attachment", "parent", "replyto",
	}
	// branchWords are parts of the names of columns that may tell the versions of a message apart.
	branchWords = []string{"parent", "replyto", "previousmessage", "previousid", "branch", "variant", "sibling", "regenerat"}
)

// addToGroup adds a row, and checks that it has the owner of the others.
func (r *reader) addToGroup(g *group, p *parsedRow) error {
	g.isTree = g.isTree || p.isTree
	g.parentColumn = cmp.Or(g.parentColumn, p.parentColumn)
	g.keyColumn = cmp.Or(g.keyColumn, p.keyColumn)
	for _, f := range p.owners {
		if err := g.addOwner(f, p.speaker == speakerUser, r.chosen(meansOwner)); err != nil {
			return err
		}
	}
	if p.title.name != "" && g.metadata.index(p.title.name) < 0 {
		g.metadata = append(g.metadata, p.title)
	}
	for _, f := range p.others {
		name := r.folded(f.name)
		switch {
		case r.chosen(meansParent) || !containsAny(name, branchWords):
			g.compare(f, p, r.riskOf(name, p))
		case isSet(f.value) && !g.noteLink(f, name, p):
			g.compare(f, p, mixesBranches)
		}
	}
	r.noteClues(g, p)
	g.rows = append(g.rows, p.row)
	return nil
}

// addOwner notes the owner that a row names. Tables often put the bot into the user column of its
// replies. If the user has chosen the column, questions therefore overrule replies.
func (g *group) addOwner(f field, isQuestion, isChosen bool) error {
	_, namesRole := roles[folded(f.value.text())]
	if !isQuestion && (namesRole || f.value.text() == "0") {
		return nil
	}
	i := g.metadata.index(f.name)
	isFirstQuestion := isQuestion && !slices.Contains(g.askers, f.name)
	if isFirstQuestion {
		g.askers = append(g.askers, f.name)
	}
	switch {
	case i < 0:
		g.metadata = append(g.metadata, f)
	case g.metadata[i].value.text() == f.value.text() || isChosen && !isQuestion:
	case isChosen && isFirstQuestion:
		g.metadata[i] = f
	default:
		return ambiguous("%q is %.40s here and %.40s elsewhere in the conversation; give each owner their own with "+
			"--column conversation=%s, use --column owner=%s if only replies differ, or --column owner= for a chat of several people",
			f.name, f.value, g.metadata[i].value, g.keyWith(f.name), f.name)
	}
	return nil
}

// keyWith returns the value of --column conversation that splits g by a column.
func (g *group) keyWith(name string) string {
	if g.keyColumn == "" || g.listed {
		return name
	}
	return name + "," + g.keyColumn
}

// riskOf returns what different values in an unknown column may mean.
func (r *reader) riskOf(name string, p *parsedRow) risk {
	isKey := slices.ContainsFunc(keyWords, func(word string) bool { return strings.HasSuffix(name, word) })
	isPerson := containsAny(name, personWords)
	// A UUID is unique by itself, but chat 1 may exist once for each patient_id.
	isNumbered := number(p.conversation) != noNumber
	switch {
	case r.chosen(meansConversation) || r.opt.Single && p.conversation == "":
	case r.means(name, meansOwner) || r.means(name, meansID) || containsAny(name, perMessageWords):
	case slices.Contains(usualNames[meansOwner], name): // --column owner has excluded it
	case slices.Contains(authorNames, name):
		if p.speaker == speakerUser && !r.chosen(meansOwner) {
			return mixesChats
		}
	case slices.Contains(scopeNames, name), p.from == fromNamedList && r.means(name, meansConversation):
		return mixesChats
	case p.from == fromNamedList:
	case isKey && (p.conversation == "" || isNumbered && isPerson):
		return mixesChats
	case isKey && isNumbered, p.conversation == "" && p.from != fromList:
		return unclear
	}
	return harmless
}

// compare compares the value of a column with that of the earlier rows.
func (g *group) compare(f field, p *parsedRow, risk risk) {
	if risk == harmless {
		return
	}
	text := string(f.value[:min(len(f.value), shownMax)])
	if f.value.is('{') || f.value.is('[') {
		text = f.value.object().get("id").text()
	}
	if text == "" {
		return
	}
	i := slices.IndexFunc(g.constants, func(c constant) bool { return c.name == f.name })
	if i < 0 && len(g.constants) == columnsMax {
		return
	}
	if i < 0 {
		i = len(g.constants)
		g.constants = append(g.constants, constant{name: f.name, value: text, risk: risk})
	}
	c := &g.constants[i]
	c.rows++
	c.risk = max(c.risk, risk)
	c.inQuestion = c.inQuestion || p.speaker == speakerUser
	if c.other == "" && text != c.value {
		c.other, c.otherAt = text, p.at
	}
}

// messages counts the rows that are not omitted.
func (g *group) messages() int {
	messages := 0
	for _, r := range g.rows {
		if !r.omitted() {
			messages++
		}
	}
	return messages
}

// checkConstants returns an error if the rows may be of several conversations or branches.
func (r *reader) checkConstants(g *group) error {
	messages := g.messages()
	for _, c := range g.constants {
		switch {
		case c.risk == mixesBranches && (c.other != "" || c.rows < messages):
			return g.branchError(c.name)
		case !c.inQuestion || c.other == "":
		case c.risk == unclear:
			r.use(c.name, Changing)
		default:
			one := "--column conversation=" + g.keyColumn
			return c.otherAt.Wrap(ambiguous("%q is %.40s here and %.40s in another row, so they may be of different conversations; "+
				"split them with --column conversation=%s, or keep them together with %s", c.name, c.other, c.value, g.keyWith(c.name), one))
		}
	}
	return nil
}

// checkRepeats returns an error if two rows have the same id, or two questions the same position.
func (g *group) checkRepeats() error {
	ids, positions := map[uint64]bool{}, map[int64]bool{}
	for _, row := range g.rows {
		isQuestion := row.speaker == speakerUser
		// In a list, the items of one reply may share an id.
		if row.omitted() || g.listed && !isQuestion {
			continue
		}
		if ids[row.ids[0]] {
			return row.at.Wrap(ambiguous("another message of the conversation has the same id; if the column is the id of the " +
				"conversation, use --column conversation=NAME, or ignore the ids with --column id="))
		}
		ids[row.ids[0]] = row.ids[0] != 0
		if !isQuestion || row.order == noNumber {
			continue
		}
		if positions[row.order] {
			return row.at.Wrap(ambiguous("another question of the conversation has the position %d, too; name the columns that tell "+
				"conversations apart with --column conversation=NAME,NAME, or ignore the positions with --column order=", row.order))
		}
		positions[row.order] = true
	}
	return nil
}

// arrange checks the rows, puts them in order, and drops those that are not to be imported.
func (r *reader) arrange(g *group, use linkUse) error {
	if err := r.checkConstants(g); err != nil {
		return err
	}
	if g.hasParents() {
		return r.arrangeLinked(g, use)
	}
	return r.arrangeUnlinked(g)
}

// arrangeUnlinked is arrange for rows whose parents do not matter.
func (r *reader) arrangeUnlinked(g *group) error {
	g.rows = slices.DeleteFunc(g.rows, func(row row) bool { return row.omitted() })
	if err := g.checkRepeats(); err != nil {
		return err
	}
	return r.sort(g)
}

var errUnreadable = errors.New("no model could read this conversation, because it has no text, call or file in a known shape; " +
	"name the text with --column content=NAME")

// unreadable reports whether g has content, but none that a model would get.
func (g *group) unreadable() bool {
	return slices.ContainsFunc(g.rows, func(r row) bool { return r.opaque }) &&
		!slices.ContainsFunc(g.rows, func(r row) bool { return r.readable })
}

// lastUse returns when the conversation was last used, or 0 if the file does not say. recordedMs is
// the time that its record has for that, or 0.
func (g *group) lastUse(recordedMs int64) int64 {
	newestMs := recordedMs
	wentOn := false // a question follows the last message with a time
	for _, r := range g.rows {
		newestMs = max(newestMs, r.timeMs)
		wentOn = r.timeMs == 0 && (wentOn || r.speaker == speakerUser)
	}
	if wentOn && recordedMs == 0 {
		return 0
	}
	return newestMs
}

// deliver hands the rows of g to h as the messages of c.
func (g *group) deliver(h Handler, c *Conversation, texts *spool) error {
	c.Len = len(g.rows)
	for _, r := range g.rows {
		if r.replySize > 0 {
			c.Len++
		}
		c.CreatedMs = cmp.Or(c.CreatedMs, r.timeMs)
	}
	c.UpdatedMs = g.lastUse(c.UpdatedMs)
	c.Messages = messagesOfRows(g.rows, texts)
	for _, rows := range g.earlier {
		c.Earlier = append(c.Earlier, &Conversation{Len: len(rows), Messages: messagesOfRows(rows, texts)})
	}
	c.Derived = c.ID == ""
	if c.Derived {
		id, err := g.derivedID(texts)
		if err != nil {
			return err
		}
		c.ID = id
	}
	return h.Conversation(c)
}

func messagesOfRows(rows []row, texts *spool) iter.Seq2[Message, error] {
	return func(yield func(Message, error) bool) {
		for _, r := range rows {
			text, err := texts.read(r.offset, int(r.size))
			first := max(len(text)-int(r.replySize), 0) // text is empty after an error
			if !yield(Message{At: r.at, JSON: text[:first], TimeMs: r.timeMs}, err) {
				return
			}
			if r.replySize > 0 && !yield(Message{At: r.at, JSON: text[first:], TimeMs: r.timeMs}, err) {
				return
			}
		}
	}
}
