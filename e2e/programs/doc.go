// Package programs tests the gateway and the recipes of the manual with real programs of other
// projects: LiteLLM, Open WebUI, and frameworks for Python and Java. It ships nothing.
//
// Each program has a small driver, which reads a command from each line of its input and prints the
// reply as one line of JSON:
//
//	ask TEXT       asks a question
//	stream TEXT    asks it with streaming
//	edit TEXT      replaces the last question
//
// All of them play one scenario (scenario_test.go), and one judge (judge_test.go) checks what the
// model and the store received. They are large, so only make test-programs runs them.
package programs
