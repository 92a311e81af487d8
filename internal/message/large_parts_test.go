package message

import (
	"encoding/base64"
	"fmt"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/models"
)

func TestLargeFileIsReadOnceForAllCounts(t *testing.T) {
	const (
		png = "\x89PNG\r\n\x1a\n\x00\x00\x00\rIHDR\x00\x00\x0f\xc0\x00\x00\x0b\xd0"
		pdf = "%PDF-1.4 <</Type/Page>> <</Type/Page>>"
	)
	costs := []MediaCost{{Unknown: 7}, {Images: models.FullSizeImages()}}
	for _, c := range []struct{ file, part string }{
		{png, `{"type":"image_url","image_url":{"url":"data:image/png;base64,%s"}}`},
		{png, `{"type":"image_url","image_url":{"url":"data:image/png;base64,%s","detail":"low"}}`},
		{pdf, `{"type":"document","source":{"type":"base64","media_type":"application/pdf","data":"%s"}}`},
	} {
		read := func(m *Message, file string, padding int) (json []byte) {
			data := base64.StdEncoding.EncodeToString([]byte(file + strings.Repeat(" ", padding)))
			json = fmt.Appendf(nil, `{"role":"user","content":[`+c.part+`]}`, data)
			require.NoError(t, m.Read(json))
			return json
		}
		counts := func(m *Message) (tokens []int) {
			for _, cost := range costs {
				tokens = append(tokens, m.TokensWith(0, func(text []byte) int { return len(text) }, cost))
			}
			return tokens
		}
		var small, large Message
		read(&small, c.file, 100)
		json := read(&large, c.file, largePartBytes)
		want := counts(&small)
		require.Equal(t, want, counts(&large), c.part)

		// Another look at the file would find no header.
		copy(json[strings.Index(string(json), base64.StdEncoding.EncodeToString([]byte(c.file[:6]))):], "AAAAAAAA")
		require.Equal(t, want, counts(&large), c.part)
		require.NoError(t, large.Read(json))
		require.NotEqual(t, want, counts(&large), "a Read forgets the files")
	}
}
