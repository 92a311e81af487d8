package apps

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os/exec"
	"syscall"
	"time"

	"github.com/fastpaca/context-store/internal/testkit/testos"
)

// batchTimeout bounds one batch. The longest ones fill the chats.
const batchTimeout = 5 * time.Minute

// Turn is what a chat appends before one call of the model, in OpenAI's format.
type Turn struct {
	Chat     string            `json:"chat"`
	Messages []json.RawMessage `json:"messages"`
}

// Batch is the turns that are measured together.
type Batch struct {
	// Budget is the tokens to which a rival cuts. Our server has the budget in a chat's settings.
	Budget int    `json:"budget"`
	Turns  []Turn `json:"turns"`
}

// Result is the sum of a batch's turns.
type Result struct {
	// CPU is the seconds of all the application's threads, without reading the batch.
	CPU float64 `json:"cpu"`
	// Messages and Bytes are those of the requests. With the SDK they are 0: only the model sees its requests.
	Messages int `json:"messages"`
	Bytes    int `json:"bytes"`
}

// Process is a running application.
type Process struct {
	cmd    *exec.Cmd
	in     io.Writer
	out    *json.Decoder
	errors bytes.Buffer
}

// Start runs a command. The caller stops it.
func Start(ctx context.Context, command []string) (*Process, error) {
	p := &Process{cmd: exec.CommandContext(ctx, command[0], command[1:]...)}
	p.cmd.SysProcAttr = testos.DieWithParent(syscall.SIGKILL)
	p.cmd.Stderr = &p.errors
	in, err := p.cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	out, err := p.cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	p.in, p.out = in, json.NewDecoder(out)
	return p, p.cmd.Start()
}

// Take has the application take a batch. After an error, the process has ended.
func (p *Process) Take(batch Batch) (result Result, _ error) {
	err := p.call(batch, &result)
	return result, err
}

// call sends one line of JSON, and reads one.
func (p *Process) call(input, result any) error {
	timeout := time.AfterFunc(batchTimeout, func() { _ = p.cmd.Process.Kill() })
	defer timeout.Stop()
	err := json.NewEncoder(p.in).Encode(input)
	if err == nil {
		err = p.out.Decode(result)
	}
	if err != nil {
		p.Stop() // only then is its error output complete
		return errors.Join(fmt.Errorf("%s: %w", p.cmd, err), errors.New(p.errors.String()))
	}
	return nil
}

// Stop ends the process, if it still runs.
func (p *Process) Stop() {
	_ = p.cmd.Process.Kill()
	_ = p.cmd.Wait() // it reports the signal
}
