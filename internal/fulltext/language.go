package fulltext

import (
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/blevesearch/snowballstem"
	"github.com/blevesearch/snowballstem/arabic"
	"github.com/blevesearch/snowballstem/danish"
	"github.com/blevesearch/snowballstem/dutch"
	"github.com/blevesearch/snowballstem/finnish"
	"github.com/blevesearch/snowballstem/french"
	"github.com/blevesearch/snowballstem/german"
	"github.com/blevesearch/snowballstem/hungarian"
	"github.com/blevesearch/snowballstem/irish"
	"github.com/blevesearch/snowballstem/italian"
	"github.com/blevesearch/snowballstem/norwegian"
	"github.com/blevesearch/snowballstem/portuguese"
	"github.com/blevesearch/snowballstem/romanian"
	"github.com/blevesearch/snowballstem/russian"
	"github.com/blevesearch/snowballstem/spanish"
	"github.com/blevesearch/snowballstem/swedish"
	"github.com/blevesearch/snowballstem/tamil"
	"github.com/blevesearch/snowballstem/turkish"
	"golang.org/x/text/unicode/norm"

	"github.com/fastpaca/context-store/internal/jsonscan"
)

// maxStemmed is the longest word that a stemmer gets, in bytes as written.
const maxStemmed = 128

// stemmer is the Snowball stemmer of a language other than English.
type stemmer struct {
	names []string // the language's code first
	run   func(*snowballstem.Env) bool
	// spelling replaces letters with those that run knows, before the word is lower-cased.
	spelling *strings.Replacer
	// prefixes says that run also changes the start of a word.
	prefixes bool
}

// These languages are recognized by their script.
var (
	russianStemmer = &stemmer{run: russian.Stem, spelling: strings.NewReplacer("ё", "е", "Ё", "е")}
	arabicStemmer  = &stemmer{run: arabic.Stem, prefixes: true}
	tamilStemmer   = &stemmer{run: tamil.Stem, prefixes: true}
)

// latinStemmers holds the languages that need a setting, by each of their names.
var latinStemmers = byName([]*stemmer{
	{names: []string{"da", "danish"}, run: danish.Stem},
	{names: []string{"de", "german"}, run: german.Stem},
	{names: []string{"es", "spanish"}, run: spanish.Stem},
	{names: []string{"fi", "finnish"}, run: finnish.Stem},
	{names: []string{"fr", "french"}, run: french.Stem},
	{names: []string{"ga", "irish"}, run: irish.Stem, prefixes: true},
	{names: []string{"hu", "hungarian"}, run: hungarian.Stem},
	{names: []string{"it", "italian"}, run: italian.Stem},
	{names: []string{"nl", "dutch"}, run: dutch.Stem},
	{names: []string{"no", "nb", "nn", "norwegian"}, run: norwegian.Stem},
	{names: []string{"pt", "portuguese"}, run: portuguese.Stem},
	{names: []string{"ro", "romanian"}, run: romanian.Stem, spelling: strings.NewReplacer("ș", "ş", "Ș", "ş", "ț", "ţ", "Ț", "ţ")},
	{names: []string{"sv", "swedish"}, run: swedish.Stem},
	{names: []string{"tr", "turkish"}, run: turkish.Stem, spelling: strings.NewReplacer("I", "ı")},
})

func byName(stemmers []*stemmer) map[string]*stemmer {
	named := map[string]*stemmer{}
	for _, s := range stemmers {
		for _, name := range s.names {
			named[name] = s
		}
	}
	return named
}

// LanguageOf returns the language setting in the metadata of a context, "" if there is none.
func LanguageOf(metadata []byte) string {
	value := jsonscan.Lookup(metadata, "language")
	if len(value) == 0 || value[0] != '"' {
		return ""
	}
	return string(jsonscan.Unescape(nil, value))
}

// latinStemmer returns the stemmer for a setting such as "de", "pt-BR" or "German". It returns nil
// for English and for unknown languages.
func latinStemmer(language string) *stemmer {
	if end := strings.IndexAny(language, "-_"); end >= 0 {
		language = language[:end]
	}
	return latinStemmers[strings.ToLower(language)]
}

// stemmerOf returns the stemmer for the script of a folded word, nil if there is none. latin is the
// one for the Latin script, and may be nil.
func stemmerOf(folded string, latin *stemmer) *stemmer {
	first, _ := utf8.DecodeRuneInString(folded)
	switch {
	case unicode.Is(unicode.Latin, first):
		return latin
	case unicode.Is(unicode.Cyrillic, first):
		return russianStemmer
	case unicode.Is(unicode.Arabic, first):
		return arabicStemmer
	case unicode.Is(unicode.Tamil, first):
		return tamilStemmer
	}
	return nil
}

// stem returns the folded stem of a word as it was written, "" if nothing is left of it. Folding
// comes last, because endings such as -ый and -ción need their marks.
func (s *stemmer) stem(written string) string {
	word := norm.NFKC.String(written)
	if s.spelling != nil {
		word = s.spelling.Replace(word)
	}
	// The marks that are left have no composed form, like the stress mark in соба́ка.
	word = strings.Map(func(r rune) rune {
		if isIgnorable(r) || unicode.Is(optionalMarks, r) {
			return -1
		}
		return unicode.ToLower(r)
	}, word)
	env := snowballstem.NewEnv(word)
	s.run(env)
	var folded []byte
	for _, r := range env.Current() {
		folded = appendFolded(folded, []byte(string(r)))
	}
	return string(folded)
}
