package ladder

import (
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/fastpaca/context-store/internal/jsonscan"
)

const (
	// maxFileName bounds the id, URL or name that is sought in an error. A longer text is the file itself.
	maxFileName = 4 << 10
	// maxFieldDepth is that of a part's deepest text, as in the AI SDK's data.reference.openai.
	maxFieldDepth = 3
)

// Age says where in its call a file is.
type Age string

// The ages.
const (
	// Old is that of a file which a reply follows.
	Old Age = "old"
	// Unanswered is that of a file whose own question has failed.
	Unanswered Age = "unanswered"
	// New is that of a file of the newest question. It always stays, so that its error reaches the user.
	New Age = "new"
)

// File is a part of a message that holds or names a file.
type File struct {
	ID  ID
	Age Age
	// Part may be in the format of any provider or framework.
	Part jsonscan.Fields
	// Path has the indexes that lead to it in the provider's request, if they are known.
	Path []int
}

// LeavesOut reports whether the model gets a note in the place of a file.
func (r Rung) LeavesOut(f File) bool {
	_, found := slices.BinarySearch(r.Files, f.ID)
	return found && f.Age != New
}

// WithFiles returns a rung that also leaves out these files, except for the New ones.
func (r Rung) WithFiles(files []File) Rung {
	var ids []ID
	for _, f := range files {
		if f.Age != New {
			ids = append(ids, f.ID)
		}
	}
	r.Files = union(r.Files, ids)
	return r
}

// Needed returns the files that stay out if a call succeeds. One that the user has attached again has
// then been accepted.
func (r Rung) Needed(files []File) []ID {
	accepted := map[ID]bool{}
	for _, f := range files {
		accepted[f.ID] = accepted[f.ID] || f.Age == New
	}
	needed := filter(files, func(f File) bool { return r.LeavesOut(f) && !accepted[f.ID] })
	return Rung{}.WithFiles(needed).Files
}

func filter(files []File, matches func(File) bool) []File {
	return slices.DeleteFunc(slices.Clone(files), func(f File) bool { return !matches(f) })
}

var (
	// partPath matches the place of a part, as in Claude's "messages.2.content.0.image" and OpenAI's "input[2].content[0]".
	partPath = regexp.MustCompile(`\b(?:messages|input)(?:\.\w+|\[\d+\])+`)
	// mediaTypeName matches the type of a file, but not that of a request.
	mediaTypeName = regexp.MustCompile(`\b(?:(?:image|audio|video)/[\w.+-]*\w|application/(?:pdf|vnd[\w.+-]*\w)|text/(?:csv|plain|markdown))`)
	// dataURL matches the start of one in JSON, where a slash may be escaped.
	dataURL   = regexp.MustCompile(`^"data:(\w+)\\?/([\w.+-]+)`)
	typeField = regexp.MustCompile(`(?i)^(media|mime)_?type$`)
	nameField = regexp.MustCompile(`(?i)(url|uri|id|name|^data|^image|^reference)$`)
)

// labels are what an error may quote of a file.
type labels struct {
	names     []string // its URL, its id and its name
	mediaType string
}

func (f File) labels() (l labels) {
	l.read(f.Part, "", maxFieldDepth)
	return l
}

// read adds the texts of an object, which is the value of the field holder.
func (l *labels) read(object jsonscan.Fields, holder string, depth int) {
	for _, f := range object {
		inline := dataURL.FindSubmatch(f.Value)
		switch {
		case inline != nil:
			l.mediaType = strings.ToLower(string(inline[1]) + "/" + string(inline[2]))
		case f.Value[0] == '{' && depth > 1:
			l.read(jsonscan.ParseFields(f.Value), f.Name, depth-1)
		case len(f.Value) > maxFileName:
		case typeField.MatchString(f.Name) && l.mediaType == "":
			l.mediaType = strings.ToLower(jsonscan.String(f.Value))
		case nameField.MatchString(f.Name), holder == "reference": // whose fields are the names of providers
			// A name such as "image" would match any error about one.
			if name := jsonscan.String(f.Value); strings.ContainsAny(name, "._-") {
				l.names = append(l.names, name)
			}
		}
	}
}

// namedFiles returns the files whose place, URL, id or name the error has.
func (e *Error) namedFiles(files []File) []File {
	paths := e.paths()
	named := filter(files, func(f File) bool {
		leadsToFile := func(path []int) bool {
			return len(f.Path) > 0 && slices.Equal(path[:min(len(path), len(f.Path))], f.Path)
		}
		return slices.ContainsFunc(paths, leadsToFile) || slices.ContainsFunc(f.labels().names, e.Names)
	})
	if len(named) > 0 {
		return named
	}
	// Providers may omit the query of a signed URL.
	isNamedUnsigned := func(name string) bool {
		address, _, isSigned := strings.Cut(name, "?")
		return isSigned && strings.Contains(address, "://") && e.Names(address)
	}
	return filter(files, func(f File) bool { return slices.ContainsFunc(f.labels().names, isNamedUnsigned) })
}

// paths returns the indexes of each place that the error names.
func (e *Error) paths() (paths [][]int) {
	for _, place := range partPath.FindAllString(e.text, maxSoughtNames) {
		var path []int
		for step := range strings.FieldsFuncSeq(place, func(c rune) bool { return strings.ContainsRune(".[]", c) }) {
			if index, err := strconv.Atoi(step); err == nil {
				path = append(path, index)
			}
		}
		paths = append(paths, path)
	}
	return paths
}

// filesOfType returns the files that the media types in the error speak against.
func (e *Error) filesOfType(files []File) []File {
	types := mediaTypeName.FindAllString(strings.ToLower(e.text), maxSoughtNames)
	slices.Sort(types)
	types = slices.Compact(types)
	found := filter(files, func(f File) bool {
		own := f.labels().mediaType
		// One type is the rejected one. Several are the accepted ones, and a list of images says nothing about a PDF.
		if len(types) == 1 {
			return own == types[0]
		}
		kind, _, _ := strings.Cut(own, "/")
		isOfKind := func(name string) bool { return strings.HasPrefix(name, kind+"/") }
		return !slices.Contains(types, own) && slices.ContainsFunc(types, isOfKind)
	})
	if len(found) > 0 || len(types) == 0 {
		return found
	}
	// A URL may come without its type.
	return filter(files, func(f File) bool { return f.labels().mediaType == "" })
}
