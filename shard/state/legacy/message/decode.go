package message

// looseFile reads the file in a part that has no provider's shape, as LangChain's have. It returns
// nil if there is none.
func looseFile(v []byte) *File {
	kind := text(v, "mime_type")
	if data := text(v, "base64"); data != nil {
		return &File{Type: kind, Name: text(v, "filename"), Data: data}
	}
	f := aisdkFile(v)
	if f != nil && kind != nil {
		f.Type = kind
	}
	if f == nil || len(f.URL) == 0 && len(f.Type) == 0 {
		return nil
	}
	return f
}

// hosted reports whether a part stays as it is among others of its shape: it is no call to the
// application, or the result of none.
func (m *Message) hosted(p *Part) bool {
	switch p.Kind {
	case KindCallResult, KindCompaction:
		return true
	case KindCall:
		return p.Shape == AISDKModel && isTrue(p.Raw.Of(m.b), "providerExecuted")
	case KindResult:
		return p.Shape == AISDKModel && m.Role == RoleAssistant
	}
	return false
}
