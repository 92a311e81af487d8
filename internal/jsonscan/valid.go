package jsonscan

import "bytes"

// Text that was checked once, such as a stored message, can be walked several times faster: the end
// of a string is found by its quotes alone. On invalid text these walks may miss an error, but they
// do not panic.

// ValidObject is Object for text that is known to be valid.
func ValidObject(b []byte, i int) Members { return Members{start(b, i, 0, '{', true)} }

// ValidArray is Array for text that is known to be valid.
func ValidArray(b []byte, i int) Elements { return Elements{start(b, i, 0, '[', true)} }

// ValidArrayAfter is ValidArray for the elements after the one that ends at the offset end.
func ValidArrayAfter(b []byte, end int) Elements {
	return Elements{walk{b: b, end: end, depth: 1, state: inside, valid: true}}
}

// AssumeValid makes m skip values without checking them, if other has walked the same object to its
// end.
func (m *Members) AssumeValid(other *Members) { m.valid = other.state == done && other.code == 0 }

// AssumeSize takes the current element for a valid one of this size, without reading it. The caller
// has checked the same bytes at the same depth before.
func (e *Elements) AssumeSize(size int) { e.end = e.at + size }

// StringEnd returns the offset after the valid string whose opening quote is b[i], or 0 if it has
// no end.
func StringEnd(b []byte, i int) int {
	// Bounded: each round advances i.
	for {
		n := bytes.IndexByte(b[i+1:], '"')
		if n < 0 {
			return 0
		}
		i += n + 1
		slashes := 0
		for b[i-1-slashes] == '\\' { // the opening quote ends the run
			slashes++
		}
		if slashes%2 == 0 {
			return i + 1
		}
	}
}

// skipValue is scanValue for valid text.
func skipValue(b []byte, i int) (int, Code) {
	for open := 0; i < len(b); {
		switch c := b[i]; {
		case c == '"':
			if i = StringEnd(b, i); i == 0 {
				return len(b), Truncated
			}
		case c == '{' || c == '[':
			open, i = open+1, i+1
		case open == 0:
			return scanValue(b, i, 0)
		case c == '}' || c == ']':
			open, i = open-1, i+1
		default:
			i++
		}
		if open == 0 {
			return i, 0
		}
	}
	return len(b), Truncated
}
