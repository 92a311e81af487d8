package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// recordedMessage is a message of Chat Completions, or an item of Responses.
type recordedMessage map[string]any

func (m recordedMessage) text(field string) string {
	text, _ := m[field].(string)
	return text
}

func (m recordedMessage) isFromModel() bool {
	role := m.text("role")
	return (role == "" || role == "assistant") && !strings.HasSuffix(m.text("type"), "_output")
}

// recording is one conversation.
type recording struct {
	messages []recordedMessage
	human    []int // the indexes of the user messages that no program has written
}

// recordedSet is a public set of recordings.
type recordedSet struct {
	name         string
	repositories []string // on GitHub
	files        string   // a regular expression for their paths
	parse        func(file []byte) ([]recording, error)
}

var recordedSets = []recordedSet{
	{"Codex", []string{"AkashJana18/edgerunner", "swarnasn29/soulpass", "Krosss0001/rave-era-project", "uzaxirr/raze"}, `codex-session\.jsonl`, parseCodex},
	{"OpenHands", []string{"zhu-yiqi/agent-data-protocol"}, `datasets/swe-gym_openhands_sampled_trajectories/sample_raw\.json`, parseAgentRuns},
	{"text agents", []string{"zhu-yiqi/agent-data-protocol"}, `datasets/(swe-smith|swe-play-trajectories)/sample_raw\.json`, parseAgentRuns},
	{"tau2", []string{"jitrc/tau2-enhanced"}, `samples/logs/.*_2t(_retry_agent)?\.json`, parseTau2},
	{"MultiChallenge", []string{"ekwinox117/multi-challenge"}, `data/benchmark_questions\.jsonl`, parseMultiChallenge},
}

// load reads the set from the clones in a directory, which may be bare.
func (s recordedSet) load(clones string) (all []recording, err error) {
	wanted := regexp.MustCompile("^(" + s.files + ")$")
	for _, repository := range s.repositories {
		dir := filepath.Join(clones, repository)
		paths, err := exec.Command("git", "-C", dir, "ls-tree", "-rz", "--name-only", "HEAD").Output()
		if err != nil {
			return nil, fmt.Errorf("%w; run: git clone --depth 1 https://github.com/%s %s", err, repository, dir)
		}
		for path := range strings.SplitSeq(string(paths), "\x00") {
			if !wanted.MatchString(path) {
				continue
			}
			file, err := exec.Command("git", "-C", dir, "show", "HEAD:"+path).Output()
			if err != nil {
				return nil, fmt.Errorf("reading %s in %s: %w", path, dir, err)
			}
			recordings, err := s.parse(file)
			if err != nil {
				return nil, fmt.Errorf("%s in %s: %w", path, dir, err)
			}
			all = append(all, recordings...)
		}
	}
	if len(all) == 0 {
		return nil, fmt.Errorf("%v has no file %s", s.repositories, s.files)
	}
	return all, nil
}

// recordedChat returns a recording without the fields of its logger, in which a human is the user.
func recordedChat(messages []recordedMessage) recording {
	r := recording{messages: messages}
	for i, m := range messages {
		for field, value := range m {
			if value == nil || !slices.Contains([]string{"role", "content", "tool_calls", "tool_call_id"}, field) {
				delete(m, field)
			}
		}
		if m.text("role") == "user" {
			r.human = append(r.human, i)
		}
	}
	return r
}

// parseAgentRuns reads runs whose only human message is the task.
func parseAgentRuns(file []byte) (all []recording, err error) {
	var runs []struct{ Messages []recordedMessage }
	err = json.Unmarshal(file, &runs)
	for _, run := range runs {
		r := recordedChat(run.Messages)
		r.human = r.human[:min(len(r.human), 1)]
		all = append(all, r)
	}
	return all, err
}

// parseCodex reads a session. An event follows each user message that was typed.
func parseCodex(file []byte) ([]recording, error) {
	var r recording
	user := 0
	for lines := json.NewDecoder(bytes.NewReader(file)); lines.More(); {
		var line struct {
			Type    string
			Payload recordedMessage
		}
		if err := lines.Decode(&line); err != nil {
			return nil, err
		}
		if line.Type == "response_item" {
			if line.Payload.text("role") == "user" {
				user = len(r.messages)
			}
			r.messages = append(r.messages, line.Payload)
		} else if line.Payload.text("type") == "user_message" {
			r.human = append(r.human, user)
		}
	}
	return []recording{r}, nil
}

func parseTau2(file []byte) (all []recording, err error) {
	var log struct {
		Simulations []struct{ Messages []recordedMessage }
	}
	err = json.Unmarshal(file, &log)
	for _, run := range log.Simulations {
		for _, m := range run.Messages {
			m["tool_call_id"] = m["id"]
			calls, _ := m["tool_calls"].([]any)
			for i := range calls {
				call, _ := calls[i].(map[string]any)
				arguments, _ := json.Marshal(call["arguments"]) // it was just decoded
				function := map[string]any{"name": call["name"], "arguments": string(arguments)}
				calls[i] = map[string]any{"id": call["id"], "type": "function", "function": function}
			}
		}
		all = append(all, recordedChat(run.Messages))
	}
	return all, err
}

// parseMultiChallenge reads the 30 longest chats. Each ends with a question, and gets a reply to it.
func parseMultiChallenge(file []byte) (all []recording, err error) {
	for lines := json.NewDecoder(bytes.NewReader(file)); lines.More(); {
		var line struct{ Conversation []recordedMessage }
		if err := lines.Decode(&line); err != nil {
			return nil, err
		}
		all = append(all, recordedChat(append(line.Conversation, recordedMessage{"role": "assistant", "content": "."})))
	}
	size := func(r recording) int { return len(fmt.Sprint(r.messages)) }
	slices.SortStableFunc(all, func(a, b recording) int { return size(b) - size(a) })
	return all[:min(len(all), 30)], nil
}
