package apps

import (
	"context"
	"path/filepath"
)

// The directory frameworks has the applications of the benchmark of adapters:
//
//	app FRAMEWORK STORE ADDRESS
//
// FRAMEWORK is langgraph, agents or, in TypeScript, ai. STORE is fastpaca for our adapter as its guide
// shows it, save-chat for loadChat with saveChat, or the rival: postgres or redis. An application reads
// one Scene as a line of JSON, and prints a Played. Its model is an object that follows the scene.

// Exchange is a question, one call of a tool for each output, and a reply. All exchanges of a chat
// have as many outputs.
type Exchange struct {
	Question string   `json:"question"`
	Outputs  []string `json:"outputs"`
	Reply    string   `json:"reply"`
	// Keep is the number of earlier exchanges that the model gets if the application selects the window.
	Keep int `json:"keep"`
}

// Scene is the exchanges of one chat that are measured together.
type Scene struct {
	Chat      string     `json:"chat"`
	Budget    int        `json:"budget"` // in tokens, for our adapters
	Exchanges []Exchange `json:"exchanges"`
}

// Played is the result of a Scene.
type Played struct {
	// CPU is the seconds of all the application's threads, without reading the scene and sizing its windows.
	CPU float64 `json:"cpu"`
	// Windows has the characters of text that the model got, by exchange and call.
	Windows [][]int `json:"windows"`
}

// Play has the application play a scene. After an error, the process has ended.
func (p *Process) Play(scene Scene) (played Played, _ error) {
	err := p.call(scene, &played)
	return played, err
}

// FrameworkCommands start the applications on frameworks. Their arguments follow.
type FrameworkCommands struct {
	TypeScript, Python []string
}

// BuildFrameworks builds the applications with the clients of this checkout.
func BuildFrameworks(ctx context.Context) (c FrameworkCommands, _ error) {
	b, err := newBuilder(ctx, "bench-frameworks")
	if err != nil {
		return c, err
	}
	return b.buildFrameworks()
}

// BuildFrameworksWith builds the applications with the clients in the directory sdk of another checkout.
func BuildFrameworksWith(ctx context.Context, clients string) (c FrameworkCommands, _ error) {
	b, err := newBuilder(ctx, "bench-frameworks-previous")
	if err != nil {
		return c, err
	}
	b.clients, err = filepath.Abs(clients)
	if err != nil {
		return c, err
	}
	return b.buildFrameworks()
}

func (b builder) buildFrameworks() (c FrameworkCommands, err error) {
	c.TypeScript, err = b.buildTypeScript("frameworks/typescript")
	if err != nil {
		return c, err
	}
	python, err := b.installPython("bench-adapters")
	if err != nil {
		return c, err
	}
	path := "PYTHONPATH=" + filepath.Join(b.clients, "sdk", "python", "src")
	c.Python = []string{"env", path, python, "-B", b.source("frameworks/python/app.py")}
	return c, nil
}
