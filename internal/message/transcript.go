package message

import "slices"

// A transcript of OpenAI's Realtime API stands in an audio part that has no file:
//
//	{"type":"input_audio","transcript":"Move it to Friday."}
//
// Such a part is read as a text, and rendered as one in every format.

// audioSources are the fields that hold or name the file of an audio part.
var audioSources = []string{"input_audio", "audio_url", "file_id", "data", "base64", "url", "uri", "source"}

// noTranscript stands for such a part whose transcript is still to come, or has failed. Providers reject the part.
const noTranscript = "(audio without a transcript)"

// transcriptOf returns the transcript of an audio part without a file, or nothing for any other part.
func (r *reader) transcriptOf(fields []field, typ []byte) Span {
	switch string(typ) {
	case "input_audio", "output_audio":
		// Realtime's own field "audio" has raw samples, which no other API accepts.
	case "audio":
		if !r.find(fields, "audio").None() {
			return Span{}
		}
	default:
		return Span{}
	}
	for _, name := range audioSources {
		if !r.find(fields, name).None() {
			return Span{}
		}
	}
	transcript := r.find(fields, "transcript")
	if !r.isString(transcript) {
		return Span{}
	}
	return transcript
}

// withTranscriptsAsText returns the message with a text part for each of those audio parts, or nil if it has none.
func (m *Message) withTranscriptsAsText() (out []byte) {
	done := 0
	for i := range m.Parts {
		p := &m.Parts[i]
		var words []byte
		switch {
		case p.IsTranscript:
			words = p.Text.Of(m.b)
		case p.Kind == KindMedia && isMember(m.partField(i, "type"), "input_audio") && !hasAudioSource(p.Raw.Of(m.b)):
			words = quoted(noTranscript)
		default:
			continue
		}
		out = append(out, m.b[done:p.Raw.From]...)
		out = append(out, jsonObject("type", "text", "text", words)...)
		done = p.Raw.To
	}
	if out == nil {
		return nil
	}
	return append(out, m.b[done:]...)
}

// hasAudioSource reports whether an audio part has a file. The Agents SDK has that in "audio".
func hasAudioSource(part []byte) bool {
	has := func(name string) bool { return member(part, name) != nil }
	return has("audio") || slices.ContainsFunc(audioSources, has)
}
