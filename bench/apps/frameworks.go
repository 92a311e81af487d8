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
	TypeScript, PythonLangGraph, PythonAgents []string
}

// BuildFrameworks builds the applications with the clients of this checkout. postgresSaver is the
// directory with the source of LangGraph's Postgres saver for Python, or empty.
func BuildFrameworks(ctx context.Context, postgresSaver string) (c FrameworkCommands, _ error) {
	b, err := newBuilder(ctx, "bench-frameworks")
	if err != nil {
		return c, err
	}
	c.TypeScript, err = b.buildTypeScript("frameworks/typescript")
	if err != nil {
		return c, err
	}
	// conda-forge's builds of the two frameworks conflict, so each has an environment.
	langGraph, err := b.installPython("frameworks/python/langgraph.txt", "python-langgraph")
	if err != nil {
		return c, err
	}
	agents, err := b.installPython("frameworks/python/agents.txt", "python-agents")
	if err != nil {
		return c, err
	}
	path := "PYTHONPATH=" + filepath.Join(b.root, "sdk", "python", "src")
	if postgresSaver != "" {
		path += string(filepath.ListSeparator) + postgresSaver
	}
	app := b.source("frameworks/python/app.py")
	c.PythonLangGraph = []string{"env", path, langGraph, "-B", app}
	c.PythonAgents = []string{"env", path, agents, "-B", app}
	return c, nil
}
