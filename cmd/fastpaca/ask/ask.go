package ask

import (
	"cmp"
	"errors"
	"net"
	"net/netip"
	"net/url"
	"os"
	"strings"
	"time"

	"github.com/fastpaca/context-store/client"
	"github.com/fastpaca/context-store/cmd/fastpaca/cmdline"
	"github.com/urfave/cli/v3"
)

// wait bounds one request of a command: longer than a node takes to answer 503 (3 s), and to ask
// the others.
const wait = 10 * time.Second

// Flags returns the flags of every command that asks a node. The environment that a server on this
// machine runs with gives the defaults, so that the commands work as they are in its container.
func Flags() []cli.Flag {
	addr := cmp.Or(os.Getenv("FASTPACA_ADDR"), localURL(os.Getenv))
	return []cli.Flag{
		&cli.StringFlag{Name: "addr", Value: addr, Usage: "`URL` of a node, or a name from the servers file"},
		&cli.StringFlag{Name: "api-key", DefaultText: "FASTPACA_API_KEY or FASTPACA_API_KEY_FILE",
			Usage: "API `KEY` or token, if the node requires authentication"},
	}
}

// OutputFlags returns the flags of every command that can print JSON.
func OutputFlags() []cli.Flag {
	return []cli.Flag{
		&cli.StringFlag{Name: "output", Value: "text", Usage: "`FORMAT` of the output: text or json", Validator: checkOutput},
		&cli.BoolFlag{Name: "json", Usage: "short for --output json"},
	}
}

func checkOutput(format string) error {
	if format != "text" && format != "json" {
		return errors.New("it is neither text nor json")
	}
	return nil
}

// WantsJSON reads the OutputFlags of a command.
func WantsJSON(cmd *cli.Command) bool { return cmd.Bool("json") || cmd.String("output") == "json" }

// Client returns a client for the Flags of a command. It asks one node, the first if there are
// several, and sends each request once, so that a command says at once what is wrong.
func Client(cmd *cli.Command) (*client.Client, error) {
	c, err := ClientOfAll(cmd)
	if err != nil {
		return nil, err
	}
	c.Addr, _, _ = strings.Cut(c.Addr, ",")
	c.NoRetry = true
	return c, nil
}

// ClientOfAll is Client for a command that may ask any of several nodes. If one does not answer, it
// asks the next.
func ClientOfAll(cmd *cli.Command) (*client.Client, error) {
	server, err := find(cmd.String("addr"))
	if err != nil {
		return nil, cmdline.UsageError(err.Error())
	}
	var nodes []string
	for base := range strings.SplitSeq(server.Addr, ",") {
		if base = strings.TrimSpace(base); !strings.Contains(base, "://") {
			base = "http://" + base
		}
		u, err := url.Parse(base)
		if err != nil || u.Host == "" || u.Scheme != "http" && u.Scheme != "https" {
			return nil, cmdline.Usagef("--addr %q is not the URL of a node, such as http://127.0.0.1:4000", cmd.String("addr"))
		}
		if u.Scheme == "https" {
			trustClusterCAOnce(cmd.Root().ErrWriter)
		}
		below := strings.TrimSuffix(strings.TrimRight(u.EscapedPath(), "/"), "/v1") // of a proxy
		nodes = append(nodes, u.Scheme+"://"+u.Host+strings.TrimRight(below, "/"))
	}
	key := cmp.Or(cmd.String("api-key"), server.Key)
	if key == "" {
		if key, err = Secret(os.LookupEnv, "FASTPACA_API_KEY"); err != nil {
			return nil, cmdline.UsageError(err.Error())
		}
	}
	return &client.Client{
		Addr:    strings.Join(nodes, ","),
		Key:     key,
		Timeout: wait, NoRetry: len(nodes) == 1,
	}, nil
}

// DefaultURL is where a server with this FASTPACA_LISTEN can be asked from its own machine.
func DefaultURL(listen string) string {
	host, port, err := net.SplitHostPort(listen)
	if err != nil {
		host, port = "", "4000"
	}
	if ip, err := netip.ParseAddr(host); host == "" || err == nil && ip.IsUnspecified() {
		host = "127.0.0.1"
	}
	return "http://" + net.JoinHostPort(host, port)
}

// Explain returns err as a command prints it: what a node says in words, without the code for
// programs.
func Explain(err error) error {
	if err == nil {
		return nil
	}
	var refused *client.Error
	if errors.As(err, &refused) {
		if refused.Code == client.ErrUnauthorized {
			// The node's remedy, after the semicolon, is for programs that set headers.
			problem, _, _ := strings.Cut(refused.Message, "; ")
			return &explained{problem + "; give a valid key in --api-key, the servers file or FASTPACA_API_KEY", err}
		}
		return &explained{refused.Message, err}
	}
	return &explained{strings.TrimPrefix(err.Error(), "fastpaca: "), err}
}

// ExplainOne is Explain for a command that has asked one node once, by c.
func ExplainOne(c *client.Client, err error) error {
	if err == nil {
		return nil
	}
	err = Explain(err)
	return &explained{strings.Replace(err.Error(), "no response from "+c.Addr+":", "no response from the node:", 1), err}
}

// explained is err in other words.
type explained struct {
	words string
	err   error
}

func (e *explained) Error() string { return e.words }
func (e *explained) Unwrap() error { return e.err }
