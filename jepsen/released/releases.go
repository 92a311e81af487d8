package released

import "github.com/fastpaca/context-store/shard/state"

// Release is a version that users may run.
type Release struct {
	Commit string
	Rules  uint32 // the newest that it knows (shard/state, rules.go)
}

// Releases are all of them, the oldest first. testdata has a directory for each, from 1 on.
var Releases = []Release{
	{Commit: "a39b9c2", Rules: state.RulesFirst},
	{Commit: "8efc48e", Rules: state.RulesUnits},
	{Commit: "9e3cb70", Rules: state.RulesLive},
	{Commit: "9ddb786", Rules: state.RulesLive},
	{Commit: "39acc05", Rules: state.RulesKeep},
	{Commit: "80abef5", Rules: state.RulesTally},
	{Commit: "a5f9ae6", Rules: state.RulesContract},
	{Commit: "43fb269", Rules: state.RulesForks},
	{Commit: "1b13e5f", Rules: state.RulesAge},
	{Commit: "1acf861", Rules: state.RulesAge},
	{Commit: "ae2b174", Rules: state.RulesParts},
	{Commit: "c14e1e01", Rules: state.RulesParts},
	{Commit: "a5b265af", Rules: state.RulesParts},
	{Commit: "778ff234", Rules: state.RulesParts},
}

// Newest returns the newest release.
func Newest() Release { return Releases[len(Releases)-1] }
