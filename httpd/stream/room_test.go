package stream

import (
	"bufio"
	"net"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/VictoriaMetrics/metrics"
	"github.com/stretchr/testify/assert"
	"github.com/stretchr/testify/require"

	"github.com/fastpaca/context-store/shard/state"
)

const (
	photoBytes = 4 * freeEvent
	// photoRoom has room to make one such event while two are being sent.
	photoRoom = 7 * photoBytes
)

// subscribe returns the connection of a client that replays the context.
func subscribe(t *testing.T, set *Set) net.Conn {
	s, code := set.Open(SSE, []byte("c"), &Params{Resume: true, Include: true}, time.Second)
	require.Equal(t, state.CodeOK, code)
	client, server := net.Pipe()
	go func() {
		defer server.Close()
		s.ServeSSE(server)
	}()
	return client
}

// readPhotos reads so many large events.
func readPhotos(t *testing.T, conn net.Conn, count int) {
	for r := bufio.NewReader(conn); count > 0; {
		line, err := r.ReadString('\n')
		if !assert.NoError(t, err) {
			return
		}
		if strings.Contains(line, strings.Repeat("a", photoBytes)) {
			count--
		}
	}
}

func TestLargeEventsWaitForRoom(t *testing.T) {
	for _, name := range []string{"local", "relayed"} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				const clients, photos = 20, 3
				replica := newTestReplica(t)
				replica.append(photos, photoBytes)
				origin := replica.streams(clients)
				config := Config{Max: clients, Metrics: NewMetrics(metrics.NewSet()), Here: replica.find, RoomBytes: photoRoom}
				if name == "relayed" {
					config.Here = func([]byte) (Source, state.Code) { return nil, state.CodeNotLeader }
					config.Elsewhere = func(_, open []byte) (net.Conn, state.Code) {
						near, far := net.Pipe()
						go origin.ServeRelay(open, far)
						return near, state.CodeOK
					}
				}
				set := New(config)
				var conns []net.Conn
				for range clients {
					conns = append(conns, subscribe(t, set))
				}
				synctest.Wait()
				stats := set.room.Stats()
				assert.LessOrEqual(t, stats.Used, int64(photoRoom))
				assert.GreaterOrEqual(t, stats.Waiting, clients-photoRoom/photoBytes)

				var readers sync.WaitGroup
				for _, conn := range conns {
					readers.Go(func() {
						defer conn.Close()
						readPhotos(t, conn, photos)
					})
				}
				readers.Wait()
				set.Shutdown(t.Context())
				origin.Shutdown(t.Context())
				assert.Zero(t, set.room.Stats().Used)
				assert.Zero(t, origin.room.Stats().Used)
			})
		})
	}
}

func TestSlowClientGivesWayToThoseThatWait(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		replica := newTestReplica(t)
		replica.append(1, photoBytes)
		set := New(Config{Max: 2, Metrics: NewMetrics(metrics.NewSet()), Here: replica.find, RoomBytes: 9 * photoBytes / 2})
		slow := subscribe(t, set)
		var readers sync.WaitGroup
		readers.Go(func() {
			defer slow.Close()
			for buf := make([]byte, 1000); ; time.Sleep(time.Second) {
				if _, err := slow.Read(buf); err != nil {
					return
				}
			}
		})
		time.Sleep(time.Minute)
		assert.Zero(t, set.metrics.closed[causeSlow].Get(), "alone, it may take its time")

		fast := subscribe(t, set)
		readPhotos(t, fast, 1)
		assert.EqualValues(t, 1, set.metrics.closed[causeSlow].Get())
		_ = fast.Close()
		set.Shutdown(t.Context())
		readers.Wait()
	})
}
