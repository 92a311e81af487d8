package peers

import (
	"bufio"
	"errors"
	"fmt"
	"net"
	"net/netip"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"time"

	"github.com/fastpaca/context-store/archive/testserver"
	"github.com/fastpaca/context-store/bench/load"
)

// controlTimeout bounds each exchange off the hot path.
const controlTimeout = 20 * time.Second

// RedisProgram returns a path of Redis' server that ends in "redis-server". Debian's redis-tools
// suffices. That package has the same program without the system's service, under the name
// redis-check-rdb: the program goes by the name it is called with.
func RedisProgram(dir string) (string, error) {
	program, err := testserver.Program("redis-tools", "redis-server", "redis-check-rdb")
	if err != nil {
		// The usual advice, make test-deps, does not install Redis.
		return "", errors.New("redis-server is not installed: run .ci/install-packages extra, or install the package redis-tools")
	}
	link := filepath.Join(dir, "redis-server")
	if err := os.Symlink(program, link); err != nil && !errors.Is(err, os.ErrExist) {
		return "", fmt.Errorf("redis: %w", err)
	}
	return link, nil
}

// RedisArgs returns the command line of a Redis that syncs each append before its answer.
func RedisArgs(program string, addr netip.AddrPort, dir string) []string {
	return []string{
		program, "--bind", addr.Addr().String(), "--port", strconv.Itoa(int(addr.Port())), "--dir", dir,
		"--appendonly", "yes", "--appendfsync", "always", "--save", "", "--auto-aof-rewrite-percentage", "0",
		"--io-threads", "1", "--daemonize", "no",
	}
}

// redisCommand appends a command in Redis' protocol to dst.
func redisCommand(dst []byte, words ...string) []byte {
	dst = fmt.Appendf(dst, "*%d\r\n", len(words))
	for _, w := range words {
		dst = fmt.Appendf(dst, "$%d\r\n%s\r\n", len(w), w)
	}
	return dst
}

// RedisAppend returns the request that appends a message to stream id.
func RedisAppend(id string, message []byte) []byte {
	return redisCommand(nil, "XADD", id, "*", "m", string(message))
}

// RedisLast returns the request for the last n messages of stream id.
func RedisLast(id string, n int) []byte {
	return redisCommand(nil, "XREVRANGE", id, "+", "-", "COUNT", strconv.Itoa(n))
}

// RedisAppends accepts only ids of new entries as answers.
func RedisAppends() *load.Protocol {
	return &load.Protocol{Next: func(b []byte) (int, bool, error) {
		n, err := redisEnd(b)
		if err == nil && n > 0 && (b[0] != '$' || b[1] < '1' || b[1] > '9') {
			err = fmt.Errorf("not the id of an entry: %.80q", b[:n])
		}
		return n, true, err
	}}
}

// RedisReads accepts only answers of exactly that many messages.
func RedisReads(messages int) *load.Protocol {
	head := fmt.Sprintf("*%d\r\n", messages)
	return &load.Protocol{Next: func(b []byte) (int, bool, error) {
		n, err := redisEnd(b)
		if err == nil && n > 0 && (n < len(head) || string(b[:len(head)]) != head) {
			err = fmt.Errorf("not %d messages: %.80q", messages, b[:n])
		}
		return n, true, err
	}}
}

// redisEnd returns the length of the value at the start of b, 0 where it is incomplete. It goes
// from length to length and never looks at the bytes of a string.
func redisEnd(b []byte) (int, error) {
	at := 0
	for left := 1; left > 0; left-- {
		line := at
		size, digits := 0, 0
		for at++; at < len(b) && b[at] != '\r'; at++ {
			size = size*10 + int(b[at]-'0')
			digits++
		}
		if at+2 > len(b) {
			return 0, nil
		}
		at += 2
		kind := b[line]
		if kind == '$' || kind == '*' {
			if digits == 0 || digits > 9 || b[line+1] == '-' {
				return 0, fmt.Errorf("bad length in the answer: %.80q", b[line:])
			}
		}
		switch kind {
		case '*':
			left += size
		case '$':
			at += size + 2
		case ':', '+':
		default:
			return 0, fmt.Errorf("redis: %.200q", b[line:])
		}
		if at > len(b) {
			return 0, nil
		}
	}
	return at, nil
}

// RedisAwait waits until the server at addr answers, as long as alive says that it runs.
func RedisAwait(addr netip.AddrPort, alive func() bool) error {
	return await("redis", alive, func() error {
		_, err := redisAsk(addr, redisCommand(nil, "PING"), 1)
		return err
	})
}

// RedisStored returns the number of messages in all these streams.
func RedisStored(addr netip.AddrPort, ids []string) (sum uint64, err error) {
	var ask []byte
	for _, id := range ids {
		ask = redisCommand(ask, "XLEN", id)
	}
	lines, err := redisAsk(addr, ask, len(ids))
	if err != nil {
		return 0, err
	}
	for _, line := range lines {
		n, err := strconv.ParseUint(strings.TrimPrefix(line, ":"), 10, 63)
		if err != nil {
			return 0, fmt.Errorf("redis: XLEN: %q", line)
		}
		sum += n
	}
	return sum, nil
}

// redisAsk sends commands that are answered by one line each, and returns the lines.
func redisAsk(addr netip.AddrPort, commands []byte, n int) ([]string, error) {
	c, err := net.DialTimeout("tcp4", addr.String(), controlTimeout)
	if err != nil {
		return nil, fmt.Errorf("redis: %w", err)
	}
	defer c.Close()
	_ = c.SetDeadline(time.Now().Add(controlTimeout))
	if _, err := c.Write(commands); err != nil {
		return nil, fmt.Errorf("redis: %w", err)
	}
	in, lines := bufio.NewReader(c), make([]string, n)
	for i := range lines {
		line, err := in.ReadString('\n')
		if err != nil {
			return nil, fmt.Errorf("redis: %w", err)
		}
		if lines[i] = strings.TrimSpace(line); lines[i][0] == '-' {
			return nil, fmt.Errorf("redis: %s", lines[i])
		}
	}
	return lines, nil
}

const (
	startTimeout = 60 * time.Second
	startPause   = 20 * time.Millisecond
)

// await calls ready until it succeeds.
func await(name string, alive func() bool, ready func() error) error {
	for deadline := time.Now().Add(startTimeout); ; time.Sleep(startPause) {
		err := ready()
		switch {
		case err == nil:
			return nil
		case !alive():
			return fmt.Errorf("%s has ended: %w", name, err)
		case time.Now().After(deadline):
			return fmt.Errorf("%s is not ready after %s: %w", name, startTimeout, err)
		}
	}
}
