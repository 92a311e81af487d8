package message

import (
	"bytes"
	"encoding/base64"
	"encoding/binary"
	"image"
	"image/color"
	"image/gif"
	"image/jpeg"
	"image/png"
	"strings"
	"testing"

	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/internal/testkit/suite"
)

func picture(w, h int) image.Image {
	m := image.NewPaletted(image.Rect(0, 0, w, h), color.Palette{color.Black, color.White})
	m.Set(1, 1, color.White)
	return m
}

// files are files of all formats that are known, by name.
func files(t testing.TB) map[string][]byte {
	all := map[string][]byte{}
	var b bytes.Buffer
	require.NoError(t, png.Encode(&b, picture(640, 480)))
	all["png"] = bytes.Clone(b.Bytes())
	b.Reset()
	require.NoError(t, gif.Encode(&b, picture(64, 48), nil))
	all["gif"] = bytes.Clone(b.Bytes())
	b.Reset()
	require.NoError(t, jpeg.Encode(&b, picture(4000, 3000), nil))
	plain := b.Bytes()
	// A camera puts a preview before the picture, which has a size of its own.
	exif := append([]byte{0xff, 0xe1, 0x80, 0x02}, make([]byte, 0x8000)...)
	all["jpeg"] = append(append(append([]byte{}, plain[:2]...), exif...), plain[2:]...)

	chunk := func(kind string, body []byte) []byte {
		b := append([]byte("RIFF\x00\x00\x00\x00WEBP"+kind), 0, 0, 0, 0)
		return append(b, body...)
	}
	all["webp vp8x"] = chunk("VP8X", []byte{0, 0, 0, 0, 0x7f, 0x02, 0, 0xdf, 0x01, 0})
	all["webp vp8"] = chunk("VP8 ", []byte{0, 0, 0, 0x9d, 1, 0x2a, 0x80, 0x02, 0xe0, 0x01})
	all["webp vp8l"] = chunk("VP8L", append(binary.LittleEndian.AppendUint32([]byte{0x2f}, 639|479<<14), 0, 0, 0, 0, 0))

	wav := []byte("RIFF\x00\x00\x00\x00WAVEfmt \x10\x00\x00\x00\x01\x00\x01\x00")
	wav = binary.LittleEndian.AppendUint32(binary.LittleEndian.AppendUint32(wav, 8000), 16000)
	all["wav"] = append(wav, make([]byte, 16000*9)...)
	flac := append([]byte("fLaC\x00\x00\x00\x22"), make([]byte, 10)...)
	all["flac"] = append(binary.BigEndian.AppendUint64(flac, 44100<<44|44100*12), make([]byte, 40)...)
	all["mp3"] = append([]byte("ID3\x04\x00\x00\x00\x00\x00\x00\xff\xfb\x90\x00"), make([]byte, 16000*7-8)...)
	all["pdf"] = []byte("%PDF-1.4\n1 0 obj<</Type/Pages/Count 2>>\n" + strings.Repeat(" ", 5000) + "<< /Type /Page >> <</Type/Page/Parent 1 0 R>>")
	return all
}

func TestReadMedia(t *testing.T) {
	suite.Sequential(t)
	want := map[string]Media{
		"png": {Width: 640, Height: 480}, "gif": {Width: 64, Height: 48}, "jpeg": {Width: 4000, Height: 3000},
		"webp vp8x": {Width: 640, Height: 480}, "webp vp8": {Width: 640, Height: 480}, "webp vp8l": {Width: 640, Height: 480},
		"wav": {Seconds: 10}, "flac": {Seconds: 12}, "mp3": {Seconds: 7}, "pdf": {Pages: 2},
	}
	for name, file := range files(t) {
		for _, enc := range []*base64.Encoding{base64.StdEncoding, base64.RawStdEncoding, base64.URLEncoding} {
			got, ok := ReadMedia([]byte(enc.EncodeToString(file)))
			require.True(t, ok, name)
			require.Equal(t, want[name], got, name)
		}
	}
	_, ok := ReadMedia([]byte("SGVsbG8gd29ybGQ="))
	require.False(t, ok)
}

func TestMediaTokens(t *testing.T) {
	cost := MediaCost{Unknown: 7}
	require.Equal(t, 410, Media{Width: 640, Height: 480}.Tokens(cost))
	require.Equal(t, 1600, Media{Width: 4000, Height: 3000}.Tokens(cost))
	require.Equal(t, 3, Media{Width: 1 << 30, Height: 10}.Tokens(cost))
	require.Equal(t, 320, Media{Seconds: 10}.Tokens(cost))
	require.Equal(t, 4000, Media{Pages: 2}.Tokens(cost))
	require.Equal(t, 7, Media{}.Tokens(cost))
}

func FuzzReadMedia(f *testing.F) {
	suite.Sequential(f)
	for _, file := range files(f) {
		f.Add(file[:min(len(file), 1000)])
	}
	f.Fuzz(func(t *testing.T, file []byte) {
		text := base64.StdEncoding.EncodeToString(file)
		for _, s := range []string{text, string(file)} {
			if m, _ := ReadMedia([]byte(s)); m.Tokens(MediaCost{Unknown: 1}) < 1 {
				t.Fatalf("%+v is free", m)
			}
		}
		var b [40]byte
		for off := range 10 {
			n := encoded(text).read(b[:], off)
			want := file[min(off, len(file)):min(off+len(b), len(file))]
			if !bytes.Equal(b[:n], want) {
				t.Fatalf("%x from %d is read as %x", want, off, b[:n])
			}
		}
	})
}
