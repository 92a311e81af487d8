package fulltext

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/testkit/convtest"
)

// search returns the hits among texts, whose seqs count from 1.
func search(q *Query, neighbors bool, texts ...string) (seqs []uint64) {
	s := NewScan(q, neighbors)
	s.Begin("c", "")
	for i, text := range texts {
		s.Add(Doc{Seq: uint64(i + 1)}, []byte(text))
	}
	for _, h := range q.Rank(s.Results, neighbors) {
		seqs = append(seqs, h.Seq)
	}
	return seqs
}

// wordsOf returns the folded words of a text.
func wordsOf(text string) (words []string) {
	for _, w := range splitWords(text) {
		words = append(words, w.Folded)
	}
	return words
}

func parse(t testing.TB, text string) *Query {
	q, err := Parse(text)
	require.NoError(t, err)
	return q
}

func TestMatching(t *testing.T) {
	for _, c := range []struct{ query, hit, miss string }{
		{"refund", "We REFUNDED it.", "fund"},
		{"the refunds", "a refund", "the end"},
		{"my the*", "a thesis", "my other"},
		{"A-1*", "the A-19", "a B-19"},
		{"anna@exa*", "anna@example.com", "anna for example"},
		{"2*3", "2 * 3", "20 * 3"},
		{"退款*", "申请退款", "退货"},
		{"the who", "The Who", "them"},
		{"cafe", "CAFÉ", "cafeteria"},
		{"Café", "cafe\u0301", "caf"},
		{"strasse", "Straße", "stras"},
		{"ΟΔΌΣ", "οδος", "οδο"},
		{"A-19", "Is the a-19 there?", "a B-19"},
		{"A-19", "Ａ－１９", "A-190"},
		{"4411", "order #4411.", "44110"},
		{"user_id", "the user_id field", "id of a user"},
		{"anna@example.com", "Mail Anna@Example.com", "anna at example.org"},
		{`"in stock" now`, "It is in stock.", "stock is in now"},
		{`“very very good”`, "very very very very very very very good", "very good"},
		{`size 5" nails`, "nails", "screws"},
		{"退款", "我想申请退款。", "退货付款"},
		{"猫", "黒猫です", "犬"},
		{"データ", "このデータは", "テ"},
		{"iPhone退款", "iphone", "phone"},
		{"환불", "환불 요청", "요청"},
		{"Anna's", "anna", "it's"},
		{"Anna", "Anna’s order", "Annabel"},
		{"O'Brien", "Mr O’Brien", "five o'clock"},
		{"l'été", "un été chaud", "l'hiver"},
		{"won't ship", "shipped", "we won"},
		{"won't", "It won’t.", "wont"},
		{"A-19's price", "A-19", "B-19's"},
		{"3.14", "pi is 3.14.", "14 of 3"},
		{"1,299.00", "$1,299.00", "299"},
		{"v2.1", "in V2.1", "v2"},
		{"order", "order_id", "border_id"},
		{"example.com", "anna@example.com", "for example"},
		{"https://example.com/help", "See <https://example.com/help?x=1>.", "https://example.com/"},
		{"config.yaml?", "edit config.yaml", "the yaml config"},
		{"follow-up", "a follow up", "fellow"},
		{"well...maybe", "maybe", "may"},
		{"dying", "it died", "dye"},
		{"boat", "a bóat", "boatón"},
		{"Rückgabe", "Rück\u00adgabe", "gabe"},
		{"환불", "환불을 원합니다", "불만 환영"},
		{"환불을", "환불이 안 돼요", "요청을"},
		{"คืนเงิน", "ฉันต้องการคืนเงินค่ะ", "สวัสดีครับ"},
		{"ข้าว", "กินข้าวแล้ว", "ขาย ข่าย"},
		{"データ", "ﾃﾞｰﾀ", "ﾃｽﾄ"},
		{"возврат", "ВОЗВРАТ денег", "возраст"},
		{"كتاب", "كِتَاب", "كاتب"},
		{"שלום", "שָׁלוֹם", "שלם"},
		{"किताब", "यह किताब है", "कातिब"},
	} {
		require.Equal(t, []uint64{1}, search(parse(t, c.query), false, c.hit, c.miss), c.query)
	}
}

func TestBadQueries(t *testing.T) {
	var many []string
	for i := range TermsMax + 1 {
		many = append(many, fmt.Sprint("w", i))
	}
	for _, text := range []string{"", " ?! ", `""`, "\xff", strings.Repeat("a", QueryMax+1), strings.Join(many, " ")} {
		_, err := Parse(text)
		require.ErrorContains(t, err, "must", text)
	}
	require.Nil(t, ParseProse("and then?"))
}

func TestRanking(t *testing.T) {
	require.Equal(t, []uint64{4, 3, 1, 2}, search(parse(t, "order zebra"), false,
		"order", "order in a much longer message", "zebra", "zebra order", "other"))
	require.Equal(t, []uint64{4, 3, 5, 2, 6, 1, 7, 8}, search(parse(t, "zebra"), true, "u", "v", "w", "zebra", "x", "y", "z", "a", "b"))
}

func TestPruningKeepsTheBestAndBoundsMemory(t *testing.T) {
	rng := rand.New(rand.NewPCG(1, 2))
	for _, neighbors := range []bool{false, true} {
		s := NewScan(parse(t, "common needle"), neighbors)
		for c := range 200 {
			s.Begin(fmt.Sprint(c), "")
			for i := range 100 {
				text := "common" + strings.Repeat(" filler", rng.IntN(9))
				if c%50 == 0 && i == 7 {
					text += " needle"
				}
				s.Add(Doc{Seq: uint64(i)}, []byte(text))
			}
			require.Less(t, s.held, 5*CandidatesKept)
		}
		s.Prune()
		for _, h := range s.q.Rank(s.Results, neighbors)[:4] {
			require.Contains(t, h.Text, "needle")
		}
	}
}

func TestTextOfMessages(t *testing.T) {
	blob := strings.Repeat("QUJD", 500)
	for stored, want := range map[string]string{
		`{"seq":1,"role":"user","content":"a\nb","metadata":{"x":"no"}}`:                                                                                       "user a b",
		`{"role":"developer","parts":[{"type":"text","text":"a"},{"type":"reasoning","text":"no"}]}`:                                                           "system a",
		`{"role":"assistant","content":[{"type":"thinking","thinking":"no","signature":"no"},{"type":"text","text":"a"}]}`:                                     "assistant a",
		`{"role":"assistant","content":"a","reasoning_content":"no"}`:                                                                                          "assistant a",
		`{"role":"model","parts":[{"text":"no","thought":true},{"text":"a"},{"inlineData":{"mimeType":"no","data":"no"}}]}`:                                    "assistant a",
		`{"role":"user","content":[{"type":"image_url","image_url":{"url":"https://no"}},{"type":"text","text":"a"}]}`:                                         "user a",
		`{"role":"assistant","content":[{"type":"tool_use","id":"no","name":"f","input":{"id":4411}}]}`:                                                        "assistant f 4411",
		`{"seq":3,"role":"tool","tool_call_id":"no","content":"a","token_count":9,"inserted_at":"no"}`:                                                         "tool a",
		`{"seq":3,"type":"function_call_output","call_id":"no","output":"a","token_count":9}`:                                                                  "tool a",
		`{"type":"reasoning","summary":[{"type":"summary_text","text":"no"}]}`:                                                                                 "assistant",
		`{"role":"tool","parts":[{"type":"tool_result","id":"no","output":{"pdf":"` + blob + `","title":"a"}}]}`:                                               "tool a",
		`{"role":"user","content":[{"type":"tool_result","tool_use_id":"no","content":[{"source":{"data":"no"},"type":"image"},{"type":"text","text":"a"}]}]}`: "tool a",
	} {
		role, text := new(Extractor).Text([]byte(stored))
		require.Equal(t, strings.Fields(want), strings.Fields(role+" "+string(text)), stored)
	}
}

func TestTextOfEveryShape(t *testing.T) {
	for _, sample := range convtest.Samples() {
		t.Run(sample.Name, func(t *testing.T) {
			role, text := new(Extractor).Text(sample.Stored())
			require.Equal(t, sample.Role, role)
			require.NotContains(t, string(text), "Check the stock.", "the reasoning of all samples")
			require.NotContains(t, string(text), "iVBOR", "their image")
			for _, block := range sample.Blocks {
				if block.Kind != "reasoning" {
					require.Subset(t, wordsOf(string(text)), wordsOf(block.Values()))
				}
			}
		})
	}
}

// Whatever is skipped or dropped early, a scan ranks as if it had kept every message.
func TestScanFindsTheSameAsKeepingEverything(t *testing.T) {
	rng := rand.New(rand.NewPCG(3, 4))
	vocabulary := strings.Fields("red RED zebras zébra zeal r ré rest 19 a-19 退款 the of x y z w v u , .")
	for _, neighbors := range []bool{false, true} {
		q := parse(t, "red zebra A-19")
		s, all := NewScan(q, neighbors), []*Result{}
		for c := range 30 {
			s.Begin(fmt.Sprint(c), "")
			r := &Result{Context: fmt.Sprint(c), Having: make([]int, 3)}
			for i := range 300 {
				text := "x"
				for range rng.IntN(9) {
					text += " " + vocabulary[rng.IntN(len(vocabulary))]
				}
				s.Add(Doc{Seq: uint64(i)}, []byte(text))
				words := strings.Join(wordsOf(text), "  ")
				d := Doc{Seq: uint64(i), Number: i, Words: len(wordsOf(text)), Text: text}
				for k, term := range []string{" red ", " zebra", " a  19 "} {
					d.Counts = append(d.Counts, strings.Count(words+" ", term))
					r.Having[k] += min(d.Counts[k], 1)
				}
				r.Messages, r.Words, r.Candidates = i+1, r.Words+d.Words, append(r.Candidates, d)
			}
			all = append(all, r)
		}
		got := q.Rank(s.Results, neighbors)
		for i, want := range q.Rank(all, neighbors)[:50] {
			// A pruned neighbor counts by the mean length so far, so two hits that almost tie may swap.
			k := slices.IndexFunc(got, func(h Hit) bool { return h.Context == want.Context && h.Seq == want.Seq && h.Text == want.Text })
			require.GreaterOrEqual(t, k, 0)
			require.InEpsilon(t, want.Score, got[k].Score, 0.002)
			require.InEpsilon(t, want.Score, got[i].Score, 0.002)
		}
	}
}

func TestStemFilterAdmitsEveryInflection(t *testing.T) {
	for root := range strings.FieldsSeq("a b d l t y é sk ab go id ug ow hop fly happ sens rel gener") {
		for suffix := range strings.FieldsSeq("s y ies ied ying ing ed ly ably ibility bility ational izer ency ivity ness ation ator alism ization ously ogy ancy eed eedly ingly yed ys") {
			var f stemFilter
			f.add(stem(root + suffix))
			require.True(t, f.admits([]byte(root+suffix)), root+suffix)
		}
	}
}

func FuzzPlainMessages(f *testing.F) {
	files, err := filepath.Glob("../message/testdata/conversations/*.json")
	require.NoError(f, err)
	require.NotEmpty(f, files)
	for _, file := range files {
		data, err := os.ReadFile(file)
		require.NoError(f, err)
		var messages []json.RawMessage
		require.NoError(f, json.Unmarshal(data, &messages))
		for _, m := range messages {
			f.Add([]byte(m))
		}
	}
	for _, fields := range []string{
		`"content": "a\n", "refusal": null, "annotations": []`, `"parts":[{"text":"a","type":"text"},{"type":"text","text":""}]`,
		`"content":"a","refusal":"b"`, `"content":"a","parts":[]`, `"parts":"a"`, `"content":["a"]`, `"content":null`,
		`"parts":[{"type":"text","text":"a","thought":true}]`, `"content":"a","role":"tool"`, `"content":"a",`,
		`"content":"\\\"\\","metadata":{"a":["}"]}`,
	} {
		f.Add([]byte(`{"role":"assistant",` + fields + `}`))
	}
	const end = `,"token_count":1,"metadata":{},"inserted_at":"2026-01-24T12:00:00.000Z"}`
	require.Equal(f, "user", new(Extractor).readPlain([]byte(`{"seq":1,"role":"user","content":"a"`+end)))
	f.Fuzz(func(t *testing.T, sent []byte) {
		stored := []byte(strings.TrimSuffix(string(sent), "}") + end)
		role, text := new(Extractor).Text(stored)
		if !json.Valid(stored) || !utf8.Valid(stored) || strings.Contains(string(sent), "token_count") {
			return // the server stores no such message; it only must not panic
		}
		slowRole, slowText := new(Extractor).readAny(stored)
		require.Equal(t, slowRole+" "+string(slowText), role+" "+string(text))
	})
}

func TestJSONInAStringIsDecoded(t *testing.T) {
	for nested, want := range map[string]string{
		`{"city": "Z\u00fcrich", "note": "a\nb"}`:  `{"city": "Zürich", "note": "a b"}`,
		`[{"png":"data:image/png;base64,QUJD"},1]`: `[{"png":""},1]`,
		`{"body":"{\"to\":\"\\u6771\\u4eac\"}"}`:   `{"body":"{"to":"東京"}"}`,
		`[not JSON] C:\new`:                        `[not JSON] C:\new`,
	} {
		quoted, err := json.Marshal(nested)
		require.NoError(t, err)
		for _, format := range []string{
			`{"role":"assistant","tool_calls":[{"id":"c","type":"function","function":{"arguments":%s}}]}`,
			`{"role":"tool","tool_call_id":"c","content":%s}`,
			`{"role":"user","content":[{"type":"tool_result","tool_use_id":"c","content":[{"type":"text","text":%s}]}]}`,
		} {
			_, text := new(Extractor).Text(fmt.Appendf(nil, format, quoted))
			require.Equal(t, strings.Fields(want), strings.Fields(string(text)))
		}
	}
}

func TestExcerpt(t *testing.T) {
	text := "red " + strings.Repeat("filler ", 500) + "red zebra " + strings.Repeat("filler ", 500)
	got := parse(t, "red zebra").Excerpt([]byte(text), "", 40)
	require.Equal(t, "…filler red zebra filler filler filler…", got)
}

func FuzzSearch(f *testing.F) {
	f.Add(`"a* b" A-1* 退款 é`, `{"role":"user","content":"a b é 退款 `+strings.Repeat("x ", 40)+`"}`)
	f.Add("x", `{"role":"tool","parts":[{"type":"tool_result","output":[{"a":[-1,"x\ud83d"]}]}]}`)
	f.Add("zz", strings.Repeat("Az@[`{09/: naïve ", 9)+strings.Repeat("x", 130)+"é")
	f.Fuzz(func(t *testing.T, query, stored string) {
		q, err := Parse(query)
		if err != nil {
			return
		}
		_, text := new(Extractor).Text([]byte(stored))
		require.True(t, utf8.ValidString(q.Excerpt(text, "", 24)))
		require.True(t, utf8.ValidString(q.Excerpt([]byte(stored), "", 24)))
		require.Equal(t, len(wordsOf(stored)), q.in("").match([]byte(stored), func(int, int, int) {}), "words skipped")
		require.NotEmpty(t, search(q, false, query), "a query finds itself")
	})
}

func BenchmarkScan(b *testing.B) {
	stored := []byte(`{"seq":1,"role":"user","content":"` + strings.Repeat("Please check whether the replacement order arrived in time. ", 6) + `","token_count":9}`)
	s, x := NewScan(parse(b, "refund for order 4411"), false), new(Extractor)
	s.Begin("c", "")
	b.SetBytes(int64(len(stored)))
	for b.Loop() {
		_, text := x.Text(stored)
		s.Add(Doc{}, text)
	}
}

// BenchmarkTextOfEveryShape measures the slow path, which messages with tools take.
func BenchmarkTextOfEveryShape(b *testing.B) {
	var stored [][]byte
	for _, sample := range convtest.Samples() {
		stored = append(stored, sample.Stored())
	}
	var x Extractor
	b.ReportAllocs()
	for b.Loop() {
		for _, m := range stored {
			x.Text(m)
		}
	}
}

// A long reply has many words of any question, and the fact is usually in a short message.
func TestBestIsNotFilledWithLongReplies(t *testing.T) {
	q := parse(t, "When is the deadline of my thesis draft?")
	s := NewScan(q, false)
	long := strings.Repeat("A thesis draft needs a plan. Set a deadline for every chapter, and keep to it. ", 30)
	for seq, text := range []string{long, long, long, "My thesis draft has its deadline on 3 May.", "Unrelated."} {
		s.Begin(fmt.Sprint("chat-", seq), "")
		s.Add(Doc{Seq: uint64(seq)}, []byte(text))
	}
	require.EqualValues(t, 3, q.Rank(s.Results, false)[3].Seq, "BM25 alone has it last")
	hits := q.Best(s.Results)
	require.Len(t, hits, 4)
	require.EqualValues(t, 3, hits[1].Seq)
	require.GreaterOrEqual(t, hits[0].Score, hits[1].Score)
}
