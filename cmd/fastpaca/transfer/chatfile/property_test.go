package chatfile

import (
	"bytes"
	"encoding/csv"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/stretchr/testify/require"
	"golang.org/x/text/encoding/unicode"
)

// database is a seeded messages table, and the conversations that its users see.
type database struct {
	*rand.Rand
	names   map[string]string // the column for each meaning that the table has
	rows    []map[string]any  // by meaning, oldest first
	want    []string          // owner and messages of each conversation
	perUser bool              // chats are numbered per user
	serial  bool              // message ids count up
	sameTx  bool              // a question and its reply have the same time
	step    time.Duration
	clock   time.Time
}

func pick[T any](r *rand.Rand, of ...T) T { return of[r.IntN(len(of))] }

func newDatabase(seed uint64) *database {
	r := rand.New(rand.NewPCG(seed, 1))
	d := &database{Rand: r, perUser: r.IntN(4) == 0, serial: r.IntN(2) == 0, sameTx: r.IntN(3) == 0}
	d.step = pick(r, time.Microsecond, time.Second, time.Hour)
	d.clock = time.Date(2025, 3, 1, 10, 0, 0, 0, time.UTC)
	d.names = map[string]string{
		meansConversation: pick(r, "conversation_id", "chatId", "Thread ID", "session_id", "room_id", "ticket"),
		meansOwner:        pick(r, "user_id", "userId", "Customer ID", "owner"),
		meansRole:         pick(r, "role", "sender", "Author", "type"),
		meansContent:      pick(r, "content", "text", "Body", "message"),
		meansTime:         pick(r, "created_at", "createdAt", "Timestamp"),
		meansID:           pick(r, "id", "message_id", "uuid"),
	}
	if r.IntN(3) == 0 {
		d.names[meansDeleted] = pick(r, "deleted_at", "isDeleted", "hidden")
	}
	if r.IntN(3) == 0 {
		d.names[meansParent] = pick(r, "parent_id", "parentMessageId", "reply_to")
	}
	for user := range 2 + r.IntN(2) {
		for chat := range 1 + r.IntN(2) {
			d.addChat(fmt.Sprint("u", user), chat)
		}
	}
	return d
}

func (d *database) addChat(user string, number int) {
	chat := fmt.Sprint(user, "-chat", number)
	if d.perUser {
		chat = strconv.Itoa(number + 1)
	}
	want := user
	var parent any
	add := func(role string, deleted bool) (id any, text string) {
		id = fmt.Sprintf("m%x", d.Uint64())
		if d.serial {
			id = len(d.rows) + 1
		}
		if role == "user" || !d.sameTx {
			d.clock = d.clock.Add(d.step)
		}
		text = fmt.Sprint(len(d.rows), pick(d.Rand, " hi", " a,b;c|d", " \"quoted\"", " two\nlines", " tab\there", ` C:\new`, " Grüße 😀"))
		row := map[string]any{meansConversation: chat, meansOwner: user, meansRole: role, meansContent: text,
			meansTime: d.clock, meansID: id, meansParent: parent, meansDeleted: deleted}
		if role == "assistant" && d.IntN(2) == 0 {
			row[meansOwner] = nil
		}
		d.rows = append(d.rows, row)
		return id, text
	}
	for range 1 + d.IntN(4) {
		for _, role := range []string{"user", "assistant"} {
			if d.names[meansDeleted] != "" && d.IntN(4) == 0 {
				add(role, true)
			}
			if d.names[meansParent] != "" && role == "assistant" && d.IntN(3) == 0 {
				add(role, false) // it is regenerated
				d.clock = d.clock.Add(d.step)
			}
			id, text := add(role, false)
			parent = id
			want += " " + role + ":" + text
		}
	}
	d.want = append(d.want, want)
}

// table returns the header and the cells, with the columns and rows in some order.
func (d *database) table(isJSON bool) (header []string, rows [][]any) {
	meanings := slices.DeleteFunc(slices.Clone(Meanings), func(m string) bool { return d.names[m] == "" })
	d.Shuffle(len(meanings), func(i, j int) { meanings[i], meanings[j] = meanings[j], meanings[i] })
	formatTime := d.timeFormat(isJSON)
	for _, source := range d.rows {
		var cells []any
		for _, meaning := range meanings {
			cell := source[meaning]
			switch {
			case meaning == meansTime:
				cell = formatTime(cell.(time.Time))
			case meaning == meansDeleted && d.names[meaning] == "deleted_at" && cell == true:
				cell = formatTime(d.clock)
			case meaning == meansDeleted && d.names[meaning] == "deleted_at":
				cell = nil
			}
			cells = append(cells, cell)
		}
		rows = append(rows, cells)
	}
	switch d.IntN(3) {
	case 0:
		slices.Reverse(rows)
	case 1:
		d.Shuffle(len(rows), func(i, j int) { rows[i], rows[j] = rows[j], rows[i] })
	}
	for _, meaning := range meanings {
		header = append(header, d.names[meaning])
	}
	return header, rows
}

func (d *database) timeFormat(isJSON bool) func(time.Time) any {
	formats := []func(time.Time) any{
		func(t time.Time) any { return t.Format(time.RFC3339Nano) },
		func(t time.Time) any { return t.In(time.FixedZone("", 3600)).Format("2006-01-02 15:04:05.999999-07") },
		func(t time.Time) any { return t.Format("02.01.2006 15:04:05.000000") },
		func(t time.Time) any { return t.UnixMicro() },
		func(t time.Time) any { return json.Number(fmt.Sprintf("%d.%06d", t.Unix(), t.Nanosecond()/1000)) },
	}
	if isJSON {
		formats = append(formats, func(t time.Time) any { return map[string]any{"$date": t.Format(time.RFC3339Nano)} })
	}
	return pick(d.Rand, formats...)
}

// file returns the table in some format and encoding.
func (d *database) file(t *testing.T) string {
	var text string
	switch format := d.IntN(5); format {
	case 0, 1:
		text = d.delimited(t, format == 0)
	default:
		header, rows := d.table(true)
		var records []string
		for _, cells := range rows {
			var o object
			for i, cell := range cells {
				v, err := json.Marshal(cell)
				require.NoError(t, err)
				o = append(o, field{header[i], v})
			}
			records = append(records, string(o.json()))
		}
		list := "[" + strings.Join(records, ",\n") + "]"
		text = []string{strings.Join(records, "\n"), list, `{"messages":` + list + `}`}[format-2]
	}
	wide, err := unicode.UTF16(pick(d.Rand, unicode.LittleEndian, unicode.BigEndian), unicode.UseBOM).NewEncoder().String(text)
	require.NoError(t, err)
	return pick(d.Rand, text, "\ufeff"+text, wide)
}

// delimited returns CSV, or the text format of PostgreSQL.
func (d *database) delimited(t *testing.T, isCSV bool) string {
	header, rows := d.table(false)
	null, escape := `\N`, strings.NewReplacer(`\`, `\\`, "\n", `\n`, "\t", `\t`)
	if isCSV {
		null, escape = pick(d.Rand, "", "NULL"), strings.NewReplacer()
	}
	var out bytes.Buffer
	w := csv.NewWriter(&out)
	w.Comma, w.UseCRLF = pick(d.Rand, ',', ';', '\t', '|'), d.IntN(2) == 0
	write := func(cells []string) {
		if !isCSV {
			out.WriteString(strings.Join(cells, "\t") + "\n")
			return
		}
		require.NoError(t, w.Write(cells))
		w.Flush()
	}
	write(header)
	for _, row := range rows {
		cells := slices.Repeat([]string{null}, len(row))
		for i, cell := range row {
			if cell != nil {
				cells[i] = escape.Replace(fmt.Sprint(cell))
			}
		}
		write(cells)
	}
	return out.String()
}

// causes returns the flags that the table may need, by the words of the error that asks for them.
func (d *database) causes() map[string][2]string {
	n := d.names
	key := n[meansConversation]
	if d.perUser {
		key = n[meansOwner] + "," + key
	}
	all := map[string][2]string{}
	if d.perUser || key == "room_id" || key == "ticket" {
		all["--column conversation="] = [2]string{meansConversation, key}
	}
	if n[meansDeleted] == "hidden" {
		all["--column deleted=hidden"] = [2]string{meansDeleted, "hidden"}
	}
	// Without a second question, nothing shows that even a known column forms a tree.
	hasChain := slices.ContainsFunc(d.want, func(chat string) bool { return strings.Count(chat, " user:") > 1 })
	if n[meansParent] == "reply_to" || n[meansParent] != "" && !hasChain {
		all["--column parent="+n[meansParent]] = [2]string{meansParent, n[meansParent]}
	}
	return all
}

var idAndOwner = regexp.MustCompile(`^\S+ \{"[^"]+":"(\w+)"\}`)

// Each table is read as its users see it, or rejected for a cause that it has. With the flag that
// the error names, it is then read right.
func TestTablesEqualTheirSource(t *testing.T) {
	const seeds = 400
	imported := 0
	for seed := range uint64(seeds) {
		d := newDatabase(seed)
		file := d.file(t)
		columns, causes := map[string]string{}, d.causes()
		lines, _, err := transcribe(file, columns)
		for again := true; err != nil && again; {
			require.Empty(t, lines, "seed %d", seed)
			again = false
			for words, flag := range causes {
				if strings.Contains(err.Error(), words) {
					columns[flag[0]] = flag[1]
					delete(causes, words)
					again = true
				}
			}
			lines, _, err = transcribe(file, columns)
		}
		if err != nil {
			// No flag helps if replies lack a part of their key, or no NULL shows the text format.
			lacksKey := d.perUser && strings.Contains(err.Error(), "belongs to no conversation")
			require.True(t, lacksKey || strings.Contains(err.Error(), "database's text format"), "seed %d: %v\n%s", seed, err, file)
			continue
		}
		for i := range lines {
			lines[i] = idAndOwner.ReplaceAllString(lines[i], "$1")
		}
		require.ElementsMatch(t, d.want, lines, "seed %d\n%s", seed, file)
		imported++
	}
	require.Greater(t, imported, seeds*7/10)
}
