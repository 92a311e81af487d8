package chatfile

import (
	"cmp"
	"regexp"
	"strings"
)

// citationMarker matches what ChatGPT's page replaces with a link or a widget: U+E200, a kind and
// its arguments, U+E201; the other characters of that range, which enclose cited text; and the
// older form 【3†source】.
var citationMarker = regexp.MustCompile(`\x{E200}[^\x{E200}\x{E201}]*\x{E201}|[\x{E200}-\x{E206}]|【\d[\d:]*†[^【】]*】`)

// withCitations replaces the markers in the text parts of a reply with Markdown links to their
// sources, which are in the metadata of the message. A marker without a source is removed.
func withCitations(parts []value, metadata object) []value {
	sources := map[string]string{}
	for _, v := range metadata.get("content_references").list() {
		reference := v.object()
		marker := reference.get("matched_text").text()
		sources[marker] = cmp.Or(sources[marker], reference.get("alt").text(), links(reference))
	}
	citations := metadata.get("citations").list() // of the older markers, in their order
	replace := func(marker string) string {
		source := sources[marker]
		if strings.HasPrefix(marker, "【") && len(citations) > 0 {
			source = cmp.Or(source, links(citations[0].object().get("metadata").object()))
			citations = citations[1:]
		}
		// An entity is a word of the sentence: ["city","Paris"].
		arguments, isEntity := strings.CutPrefix(strings.TrimSuffix(marker, "\ue201"), "\ue200entity\ue202")
		if entity := quoted(arguments).embedded().list(); isEntity && len(entity) > 1 {
			source = cmp.Or(source, entity[1].text())
		}
		return citationMarker.ReplaceAllString(source, "")
	}
	for i, part := range parts {
		o := part.object()
		if text := o.get("text").text(); citationMarker.MatchString(text) {
			parts[i] = textPart(o.get("type").text(), citationMarker.ReplaceAllStringFunc(text, replace))
		}
	}
	return parts
}

// links returns the pages of a reference as Markdown.
func links(reference object) string {
	pages := []object{reference}
	for _, item := range reference.get("items").list() {
		pages = append(pages, item.object())
	}
	var all []string
	for _, page := range pages {
		if url := page.get("url").text(); url != "" {
			all = append(all, "["+cmp.Or(page.get("title").text(), url)+"]("+url+")")
		}
	}
	if all == nil {
		return ""
	}
	return "(" + strings.Join(all, ", ") + ")"
}
