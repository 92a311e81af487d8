package unusual

import (
	"encoding/json"
	"fmt"
)

// Settings are those of a context, as the body of a PUT has them.
type Settings struct {
	TokenBudget  int64       `json:"token_budget"`
	TriggerRatio json.Number `json:"trigger_ratio,omitempty"`
	Policy       Policy      `json:"policy"`
	Estimator    string      `json:"token_estimator,omitempty"`
	TTLSeconds   int64       `json:"ttl_seconds,omitempty"`
}

// Policy is a strategy with its settings.
type Policy struct {
	Strategy string `json:"strategy"`
	Config   Config `json:"config"`
}

// Config holds the settings of a policy. Zero values are left to the server.
type Config struct {
	Limit           int64       `json:"limit,omitempty"`
	Keep            json.Number `json:"keep,omitempty"`
	SkipKinds       []string    `json:"skip_kinds,omitempty"`
	KeepFirst       int64       `json:"keep_first,omitempty"`
	MaxResultTokens int64       `json:"max_tool_result_tokens,omitempty"`
	KeepResults     *int64      `json:"keep_tool_results,omitempty"`
}

// Settings returns settings for a context.
func (g *Generator) Settings() Settings {
	s := Settings{
		TokenBudget:  pick(g, g.budgets...),
		TriggerRatio: pick[json.Number](g, "", "", "1", "0.5", "0.000000001"),
		Policy:       Policy{Strategy: pick(g, g.strategies...)},
	}
	if g.version == 0 && (s.Policy.Strategy == "budget" || s.Policy.Strategy == "summarize") {
		s.Policy.Strategy = "last_n"
	}
	if g.version < 3 && s.Policy.Strategy == "summarize" {
		s.Policy.Strategy = "budget"
	}
	c := &s.Policy.Config
	switch s.Policy.Strategy {
	case "budget", "summarize":
		c.Keep = pick[json.Number](g, "", "", "0.5", "0.95", "1", "0.000000001")
	case "last_n":
		c.Limit = pick[int64](g, 1, 2, 3, 5, 10, maxTokenCount)
	case "skip_parts":
		c.Limit = pick[int64](g, 1, 2, 5, 10, maxTokenCount)
		c.SkipKinds = pick(g, nil, nil, []string{"text"}, []string{"reasoning"}, []string{"tool_result", "t"}, []string{"compaction"})
	}
	if g.version < 3 {
		return s
	}
	if g.oneIn(3) {
		c.KeepFirst = pick[int64](g, 1, 2, 100)
	}
	if g.oneIn(4) {
		c.MaxResultTokens = pick[int64](g, 1, 13, 20, maxTokenCount)
	}
	if g.oneIn(4) {
		c.KeepResults = new(pick[int64](g, 0, 1, 3, maxTokenCount))
	}
	if g.oneIn(10) {
		s.Estimator = pick(g, "chars:1", "chars:9")
	}
	if g.oneIn(20) {
		s.TTLSeconds = maxInteger // a shorter one would make the outcome depend on the clock
	}
	return s
}

func (g *Generator) settingsJSON() string {
	text, err := json.Marshal(g.Settings())
	if err != nil {
		panic(err) // Settings has only numbers and strings
	}
	return string(text)
}

// Usage returns the two numbers of a usage report.
func (g *Generator) Usage() (used, input int64) {
	numbers := []int64{1, 2, 10, 50, 400, 9000, maxTokenCount, maxUsage}
	return pick(g, numbers...), pick(g, numbers...)
}

// WindowQuery returns the query of a window read, with its question mark.
func (g *Generator) WindowQuery() string {
	query := "?" + pick(g, "explain=true", "explain=false")
	switch g.src.IntN(4) {
	case 0:
		query += fmt.Sprintf("&budget_tokens=%d", pick[int64](g, 1, 2, 7, 40, 500, maxInteger))
	case 1:
		query += "&scope=all"
	}
	if g.oneIn(2) {
		return query
	}
	format := pick(g, "openai", "openai-strict", "responses", "anthropic", "gemini", "bedrock", "ai-sdk", "ai-sdk-model")
	return query + "&format=" + format + pick(g, "", "", "&cache=true", "&thinking=keep")
}
