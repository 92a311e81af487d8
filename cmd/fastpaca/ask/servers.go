package ask

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
)

// serversFileMax bounds the file of servers, in bytes.
const serversFileMax = 1 << 20

// Server is a line of the file of servers.
type Server struct {
	Name string
	Addr string // or several, separated by commas
	Key  string // may be empty
}

// serversFile is the path of the file of servers: FASTPACA_SERVERS, or fastpaca/servers in the
// user's directory for settings. It is empty if there is no such directory.
func serversFile() string {
	if path := os.Getenv("FASTPACA_SERVERS"); path != "" {
		return path
	}
	dir, err := os.UserConfigDir()
	if err != nil {
		return ""
	}
	return filepath.Join(dir, "fastpaca", "servers")
}

// Servers reads the file of servers. Each line has a name, an address and perhaps an API key. Lines
// that begin with # are comments. There need not be a file.
func Servers() ([]Server, error) {
	path := serversFile()
	info, err := os.Stat(path)
	if os.IsNotExist(err) {
		return nil, nil
	}
	if err == nil && info.Size() > serversFileMax {
		err = fmt.Errorf("%s is larger than %d MiB", path, serversFileMax>>20)
	}
	var text []byte
	if err == nil {
		text, err = os.ReadFile(path)
	}
	if err != nil {
		return nil, fmt.Errorf("the servers file cannot be read: %w", err)
	}
	var all []Server
	for i, line := range strings.Split(strings.TrimPrefix(string(text), "\ufeff"), "\n") {
		words := strings.Fields(line)
		if len(words) == 0 || strings.HasPrefix(words[0], "#") {
			continue
		}
		if len(words) == 1 || len(words) > 3 {
			return nil, fmt.Errorf("%s, line %d: write a name, an address and, if the server requires one, its API key", path, i+1)
		}
		all = append(all, Server{Name: words[0], Addr: words[1], Key: strings.Join(words[2:], "")})
	}
	return all, nil
}

// find returns the server with this name, or the one at this address.
func find(nameOrAddr string) (Server, error) {
	if strings.ContainsAny(nameOrAddr, ":/,") { // no name
		return Server{Addr: nameOrAddr}, nil
	}
	all, err := Servers()
	if err != nil {
		return Server{}, err
	}
	for _, s := range all {
		if s.Name == nameOrAddr {
			return s, nil
		}
	}
	return Server{Addr: nameOrAddr}, nil
}
