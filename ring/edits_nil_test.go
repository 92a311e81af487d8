package ring

import (
	"reflect"
	"testing"

	"github.com/stretchr/testify/require"
)

// A history without edits has nil, which every method must treat as empty.
func TestNilEditsAreEmpty(t *testing.T) {
	null, empty := reflect.ValueOf((*Edits)(nil)), reflect.ValueOf(&Edits{})
	examples := []any{uint64(3), 0, Range{From: 2, To: 4}, []Range{{From: 2, To: 4}}, &Edits{}}
	for i := range null.NumMethod() {
		method := null.Type().Method(i)
		var args []reflect.Value
		for k := 1; k < method.Type.NumIn(); k++ {
			for _, example := range examples {
				if reflect.TypeOf(example) == method.Type.In(k) {
					args = append(args, reflect.ValueOf(example))
				}
			}
		}
		want := empty.Method(i).Call(args)
		var got []reflect.Value
		require.NotPanics(t, func() { got = null.Method(i).Call(args) }, method.Name)
		if method.Name == "Len" { // which counts the unused Last of empty Edits
			continue
		}
		for k := range want {
			require.Equal(t, want[k].Interface(), got[k].Interface(), method.Name)
		}
	}
}
