// Package memfind looks for text in a data structure, for tests of purges.
package memfind

import (
	"bytes"
	"reflect"
	"strings"
	"sync"
)

// Has reports whether a string or a byte slice that root refers to has the text, also in its unused
// capacity. It follows no function, channel or unsafe pointer. It locks the mutex mu of each struct
// while it is inside, so no other goroutine may wait for one of those while it holds another.
func Has(root any, text string) bool {
	f := finder{text: text, seen: map[pointer]bool{}}
	return f.has(reflect.ValueOf(root))
}

type finder struct {
	text string
	seen map[pointer]bool
}

// pointer has a type, because a struct and its first field share their address.
type pointer struct {
	address uintptr
	to      reflect.Type
}

func (f *finder) has(v reflect.Value) bool {
	switch v.Kind() {
	case reflect.String:
		return strings.Contains(v.String(), f.text)
	case reflect.Interface:
		return f.has(v.Elem())
	case reflect.Pointer:
		p := pointer{v.Pointer(), v.Type()}
		if f.seen[p] {
			return false
		}
		f.seen[p] = true
		return f.has(v.Elem())
	case reflect.Struct:
		if mu := v.FieldByName("mu"); mu.CanAddr() && mu.Type() == reflect.TypeFor[sync.Mutex]() {
			lock := (*sync.Mutex)(mu.Addr().UnsafePointer())
			lock.Lock()
			defer lock.Unlock()
		}
		return f.anyHas(v.NumField(), v.Field)
	case reflect.Array:
		return f.anyHas(v.Len(), v.Index)
	case reflect.Slice:
		all := v.Slice(0, v.Cap())
		if v.Type().Elem().Kind() == reflect.Uint8 {
			return bytes.Contains(all.Bytes(), []byte(f.text))
		}
		if v.Type().Elem().Kind() <= reflect.Complex128 {
			return false // numbers
		}
		return f.anyHas(all.Len(), all.Index)
	case reflect.Map:
		for key, value := range v.Seq2() {
			if f.has(key) || f.has(value) {
				return true
			}
		}
	}
	return false
}

func (f *finder) anyHas(n int, element func(int) reflect.Value) bool {
	for i := range n {
		if f.has(element(i)) {
			return true
		}
	}
	return false
}
