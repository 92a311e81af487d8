package history

import (
	"bytes"
	"errors"
	"io"

	"github.com/klauspost/compress/zstd"

	"github.com/fastpaca/context-store/internal/pace"
)

const (
	// encoderWindow covers a whole block of a record. An encoder keeps twice its window.
	encoderWindow = partBytes
	// memoryPerEncoder is how much of the memory limit allows one encoder and two decoders. They take
	// about 3 MiB beside it.
	memoryPerEncoder = 128 << 20
)

// codecCounts returns how many blocks may be compressed and decompressed at once. Requests wait for
// decoders. Encoders work in the background, and leave them half of the cores.
func codecCounts(cores int, memoryBytes int64) (encoders, decoders int) {
	decoders = cores
	if memoryBytes > 0 {
		decoders = min(decoders, 2*int(memoryBytes/memoryPerEncoder))
	}
	decoders = max(decoders, 2)
	return decoders / 2, decoders
}

func newCodecs(encoders, decoders int) (*zstd.Encoder, *zstd.Decoder, error) {
	// The fastest level: what leaves memory is text of some 64 KiB at a time, and the processor is wanted elsewhere.
	enc, err := zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithWindowSize(encoderWindow), zstd.WithEncoderConcurrency(encoders))
	if err != nil {
		return nil, nil, err
	}
	dec, err := zstd.NewReader(nil, zstd.WithDecoderConcurrency(decoders), zstd.WithDecoderMaxMemory(maxRaw))
	return enc, dec, err
}

// compress appends raw to dst as one zstd frame for each step. Every release reads consecutive frames
// as one text.
func compress(dst, raw []byte, enc *zstd.Encoder, steps pace.Stepper) []byte {
	for part := range steps.Split(raw) {
		dst = enc.EncodeAll(part, dst)
	}
	return dst
}

// decompress returns the text of stored, which should have size bytes. It lies in room if it fits.
func decompress(room, stored []byte, size int, dec *zstd.Decoder, steps pace.Stepper) ([]byte, error) {
	// The decoder uses its fast copy loop only if it may write this far past the end.
	const slack = 16
	if cap(room) < size+slack {
		room = make([]byte, 0, size+slack)
	}
	if steps == nil || size <= pace.StepBytes {
		defer steps.Step()
		return dec.DecodeAll(stored, room[:0])
	}
	// dec is shared with requests, so it must not be held during a rest.
	stream, err := zstd.NewReader(bytes.NewReader(stored), zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxMemory(maxRaw))
	if err != nil {
		return nil, err
	}
	defer stream.Close()
	for part := range steps.Split(room[:size]) {
		if _, err := io.ReadFull(stream, part); err != nil {
			return nil, err
		}
	}
	// A byte more shows the caller that the size is wrong.
	extra, err := stream.Read(room[size : size+1])
	if errors.Is(err, io.EOF) {
		err = nil
	}
	return room[:size+extra], err
}
