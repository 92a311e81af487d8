// Package ringtest makes messages for tests that tell whether they have been damaged.
package ringtest

import (
	"bytes"
	"fmt"
	"hash/crc32"
	"strconv"
)

// Numbered returns the JSON of a message of n bytes that tells whether it has been damaged: it is
// a function of seq. n is at least 40.
func Numbered(dst []byte, seq uint64, n int) []byte {
	at := len(dst)
	dst = append(dst, `{"seq":`...)
	dst = strconv.AppendUint(dst, seq, 10)
	dst = append(dst, `,"t":"`...)
	x := seq*0x9e3779b97f4a7c15 + 1
	for len(dst)-at < n-11 {
		x ^= x << 13
		x ^= x >> 7
		x ^= x << 17
		dst = append(dst, 'a'+byte(x%26))
	}
	sum := crc32.ChecksumIEEE(dst[at:])
	dst = append(dst, `",`...)
	dst = append(dst, fmt.Sprintf("%08x", sum)...)
	return append(dst, '}')
}

// CheckMessages verifies what AppendMessages gave for [from, to].
func CheckMessages(got []byte, from, to uint64) error {
	if from > to {
		if len(got) > 0 {
			return fmt.Errorf("%d bytes for the empty range %d to %d", len(got), from, to)
		}
		return nil
	}
	for seq := from; seq <= to; seq++ {
		end := bytes.IndexByte(got, '}')
		if end < 12 {
			return fmt.Errorf("seq %d: no message in %q", seq, got)
		}
		msg := got[:end+1]
		if err := CheckMessage(msg, seq); err != nil {
			return err
		}
		got = got[end+1:]
		if seq < to {
			if len(got) == 0 || got[0] != ',' {
				return fmt.Errorf("seq %d: no comma behind it", seq)
			}
			got = got[1:]
		}
	}
	if len(got) > 0 {
		return fmt.Errorf("%q behind seq %d", got, to)
	}
	return nil
}

// CheckMessage verifies one message.
func CheckMessage(msg []byte, seq uint64) error {
	prefix := append(strconv.AppendUint([]byte(`{"seq":`), seq, 10), ',')
	if !bytes.HasPrefix(msg, prefix) {
		return fmt.Errorf("%.40q in place of seq %d", msg, seq)
	}
	body, sum := msg[:len(msg)-11], msg[len(msg)-9:len(msg)-1]
	if string(sum) != fmt.Sprintf("%08x", crc32.ChecksumIEEE(body)) {
		return fmt.Errorf("seq %d: checksum of %q", seq, msg)
	}
	return nil
}
