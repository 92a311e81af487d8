package convtest

import (
	"fmt"
	"math/rand/v2"
	"strings"
)

// TiedShapes are the shapes that Tied knows.
func TiedShapes() []string { return []string{"anthropic", "responses", "bedrock", "gemini", "openai"} }

// Tied returns a conversation whose messages depend on each other across steps and exchanges:
// citations, programs, tools that answer later, changes of tools and compactions. The final result
// of a tool that runs in the background has the word FINAL. An item of Responses that needs
// reasoning has the end of that one's id as the end of its own, after the last underscore.
func Tied(rng *rand.Rand, shape string, episodes int) (messages []string) {
	list := tied[shape]
	documents, searchResults := 0, 0
	for i := range episodes {
		episode := list[rng.IntN(len(list))]
		fill := strings.NewReplacer("ID", fmt.Sprint("e", i), "DOCUMENT", fmt.Sprint(documents), "FOUND", fmt.Sprint(searchResults))
		for line := range strings.SplitSeq(fill.Replace(episode), "\n") {
			messages = append(messages, strings.TrimSpace(line))
		}
		switch {
		case strings.Contains(episode, "DOCUMENT"):
			documents++
		case strings.Contains(episode, "FOUND"):
			searchResults++
		case strings.Contains(episode, "compaction"):
			documents, searchResults = 0, 0
		}
	}
	return messages
}

// tied are episodes, with one message a line.
var tied = map[string][]string{
	"anthropic": {
		`{"role":"user","content":[{"type":"document","source":{"type":"text","media_type":"text/plain","data":"Shelf ID is full."},"citations":{"enabled":true}}]}
		 {"role":"assistant","content":"Read."}
		 {"role":"user","content":"And?"}
		 {"role":"assistant","content":[{"type":"text","text":"It is"},{"type":"text","text":" "},{"type":"text","text":"full.","citations":[{"type":"char_location","cited_text":"Shelf ID is full.","document_index":DOCUMENT,"document_title":null,"start_char_index":0,"end_char_index":17}]}]}`,
		`{"role":"user","content":"Search."}
		 {"role":"assistant","content":[{"type":"tool_use","id":"ID","name":"look","input":{}}]}
		 {"role":"user","content":[{"type":"tool_result","tool_use_id":"ID","content":[{"type":"search_result","source":"ID","title":"Stock","content":[{"type":"text","text":"Full."}]}]}]}
		 {"role":"assistant","content":[{"type":"text","text":"Full.","citations":[{"type":"search_result_location","cited_text":"Full.","source":"ID","title":"Stock","search_result_index":FOUND,"start_block_index":0,"end_block_index":1}]}]}`,
		`{"role":"user","content":"Any news?"}
		 {"role":"assistant","content":[{"type":"server_tool_use","id":"ID","name":"web_search","input":{}},{"type":"web_search_tool_result","tool_use_id":"ID","content":[{"type":"web_search_result","url":"https://example.com/ID"}]},{"type":"text","text":"Some.","citations":[{"type":"web_search_result_location","url":"https://example.com/ID"}]}]}`,
		`{"role":"user","content":"Count both."}
		 {"role":"assistant","content":[{"type":"server_tool_use","id":"ID","name":"code_execution","input":{}},{"type":"tool_use","id":"ID_a","name":"look","input":{},"caller":{"type":"code_execution_20260120","tool_id":"ID"}}]}
		 {"role":"user","content":[{"type":"tool_result","tool_use_id":"ID_a","content":"17"}]}
		 {"role":"assistant","content":[{"type":"tool_use","id":"ID_b","name":"look","input":{},"caller":{"type":"code_execution_20260120","tool_id":"ID"}}]}
		 {"role":"user","content":[{"type":"tool_result","tool_use_id":"ID_b","content":"4"}]}
		 {"role":"assistant","content":[{"type":"code_execution_tool_result","tool_use_id":"ID","content":{}},{"type":"text","text":"21."}]}`,
		`{"role":"user","content":"Test it."}
		 {"role":"assistant","content":[{"type":"tool_use","id":"ID","name":"test","input":{}}]}
		 {"role":"user","content":[{"type":"tool_result","tool_use_id":"ID","content":"Started.","status":"running"}]}
		 {"role":"assistant","content":"It runs."}
		 {"role":"user","content":"Wait for it."}
		 {"role":"assistant","content":[{"type":"tool_use","id":"ID_w","name":"wait","input":{}}]}
		 {"role":"user","content":[{"type":"tool_result","tool_use_id":"ID","content":"FINAL"},{"type":"tool_result","tool_use_id":"ID_w","content":"Woken."}]}
		 {"role":"assistant","content":"Done."}`,
		`{"role":"user","content":"Order it."}
		 {"role":"system","content":[{"type":"tool_addition","tool":{"type":"tool_reference","name":"order_ID"}}]}
		 {"role":"assistant","content":"Now I can."}`,
		`{"role":"user","content":"Sum up."}
		 {"role":"assistant","content":[{"type":"compaction","content":"So far.","signature":"c2ln"}]}`,
	},
	"responses": {
		`{"role":"user","content":"Count both."}
		 {"type":"reasoning","id":"rs_ID","summary":[]}
		 {"type":"program","id":"cm_0","call_id":"ID","code":"look(); look()"}
		 {"type":"function_call","call_id":"ID_a","name":"look","arguments":"{}","caller":{"type":"program","caller_id":"ID"}}
		 {"type":"function_call_output","call_id":"ID_a","output":"17","caller":{"type":"program","caller_id":"ID"}}
		 {"type":"function_call","call_id":"ID_b","name":"look","arguments":"{}","caller":{"type":"program","caller_id":"ID"}}
		 {"type":"function_call_output","call_id":"ID_b","output":"4","caller":{"type":"program","caller_id":"ID"}}
		 {"type":"program_output","call_id":"ID","result":"21","status":"completed"}
		 {"role":"assistant","content":"21."}`,
		`{"role":"user","content":"Build it."}
		 {"type":"reasoning","id":"rs_ID","summary":[]}
		 {"type":"function_call","id":"fc_ID","call_id":"ID","name":"build","arguments":"{}","async":true}
		 {"type":"message","id":"msg_ID","role":"assistant","content":[{"type":"output_text","text":"Started."}]}
		 {"role":"user","content":"And 2+2?"}
		 {"role":"assistant","content":"4."}
		 {"type":"function_call_output","call_id":"ID","output":"FINAL"}
		 {"role":"assistant","content":"Built."}`,
		`{"role":"user","content":"In stock?"}
		 {"type":"reasoning","id":"rs_ID","summary":[]}
		 {"type":"message","id":"msg_ID","role":"assistant","content":[{"type":"output_text","text":"I will look."}]}
		 {"type":"function_call","id":"fc_ID","call_id":"ID","name":"look","arguments":"{}"}
		 {"type":"function_call_output","call_id":"ID","output":"17"}
		 {"type":"reasoning","id":"rs_IDb","summary":[]}
		 {"type":"message","id":"msg_IDb","role":"assistant","content":[{"type":"output_text","text":"Yes."}]}`,
		`{"role":"user","content":"Order it."}
		 {"type":"additional_tools","role":"developer","tools":[{"type":"function","name":"order_ID"}]}
		 {"role":"assistant","content":"Now I can."}`,
	},
	"bedrock": {
		`{"role":"user","content":[{"document":{"name":"list-ID","format":"txt","source":{"bytes":"RnVsbC4="}}},{"text":"Read it."}]}
		 {"role":"assistant","content":[{"text":"Read."}]}
		 {"role":"user","content":[{"text":"And?"}]}
		 {"role":"assistant","content":[{"citationsContent":{"content":[{"text":"Full."}],"citations":[{"title":"list-ID","location":{"documentChar":{"documentIndex":DOCUMENT,"start":0,"end":5}}}]}}]}`,
	},
	"gemini": {
		`{"role":"user","parts":[{"text":"Order 500."}]}
		 {"role":"model","parts":[{"functionCall":{"id":"ID","name":"ask","args":{}},"thoughtSignature":"c2ln"}]}
		 {"role":"user","parts":[{"functionResponse":{"id":"ID","name":"ask","response":{"status":"pending"}}}]}
		 {"role":"model","parts":[{"text":"I have asked."}]}
		 {"role":"user","parts":[{"functionResponse":{"id":"ID","name":"ask","response":{"status":"FINAL"}}}]}
		 {"role":"model","parts":[{"text":"Ordered."}]}`,
	},
	"openai": {
		`{"role":"user","content":"Look up both."}
		 {"role":"assistant","content":null,"reasoning_content":"Hm.","tool_calls":[{"id":"ID","type":"function","function":{"name":"look","arguments":"{}"}}]}
		 {"role":"tool","tool_call_id":"ID","content":"Started."}
		 {"role":"assistant","content":null,"tool_calls":[{"id":"ID_a","type":"function","function":{"name":"look","arguments":"{}"}},{"id":"ID_b","type":"function","function":{"name":"look","arguments":"{}"}}]}
		 {"role":"tool","tool_call_id":"ID_a","content":"17"}
		 {"role":"tool","tool_call_id":"ID_b","content":"4"}
		 {"role":"tool","tool_call_id":"ID","content":"FINAL"}
		 {"role":"assistant","content":"Done."}`,
	},
}
