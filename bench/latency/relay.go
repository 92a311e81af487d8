package main

import (
	"bytes"
	"net"
	"time"
)

const (
	// relayChunk and relayChunks bound the bytes in transit in one direction of a connection.
	relayChunk  = 64 << 10
	relayChunks = 1024
)

// startRelay passes connections from one address to another, and delays each direction. It accepts
// until the listener is closed.
func startRelay(from, to string, delay time.Duration) (net.Listener, error) {
	ln, err := net.Listen("tcp", from)
	if err != nil {
		return nil, err
	}
	go func() {
		for {
			in, err := ln.Accept()
			if err != nil {
				return
			}
			out, err := net.Dial("tcp", to)
			if err != nil {
				in.Close()
				continue
			}
			go copyLate(out, in, delay)
			go copyLate(in, out, delay)
		}
	}()
	return ln, nil
}

// copyLate writes what it reads after a delay, which does not limit the throughput. When src ends
// it closes dst.
func copyLate(dst, src net.Conn, delay time.Duration) {
	type chunk struct {
		data []byte
		due  time.Time
	}
	inTransit := make(chan chunk, relayChunks)
	go func() {
		defer close(inTransit)
		buf := make([]byte, relayChunk)
		for {
			n, err := src.Read(buf)
			if err != nil {
				return
			}
			inTransit <- chunk{bytes.Clone(buf[:n]), time.Now().Add(delay)}
		}
	}()
	defer dst.Close()
	for c := range inTransit {
		time.Sleep(time.Until(c.due))
		if _, err := dst.Write(c.data); err != nil {
			src.Close() // this ends the reader
		}
	}
}
