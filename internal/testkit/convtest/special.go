package convtest

import "strings"

// special adds something that only this provider has, or nothing.
func (c *conversation) special() {
	list := specials[c.shape]
	if len(list) == 0 || c.rng.IntN(2) == 0 {
		return
	}
	id := c.id()
	for _, s := range strings.Split(list[c.rng.IntN(len(list))], "\n") {
		c.out = append(c.out, strings.ReplaceAll(strings.TrimSpace(s), "ID", id))
	}
}

// specials are messages that belong together, one a line.
var specials = map[string][]string{
	"openai": {
		`{"role":"assistant","content":null,"function_call":{"name":"look","arguments":"{}"}}
		 {"role":"function","name":"look","content":"7"}`,
		`{"role":"assistant","content":"","tool_calls":[{"function":{"name":"look","arguments":{}}}]}
		 {"role":"tool","tool_name":"look","content":"7"}`,
		`{"role":"assistant","content":"","reasoning_content":"Hm.","tool_calls":[{"id":"ID","type":"custom","custom":{"name":"sql","input":"select 1"}}]}
		 {"role":"tool","tool_call_id":"ID","content":[{"type":"text","text":"1"}]}`,
		`{"role":"assistant","content":null,"refusal":"I must not say that."}`,
	},
	"responses": {
		`{"type":"reasoning","id":"rs_ID","summary":[{"type":"summary_text","text":"Hm."}]}
		 {"type":"custom_tool_call","call_id":"ID","name":"sql","input":"select 1"}
		 {"type":"custom_tool_call_output","call_id":"ID","output":"1"}`,
		`{"type":"computer_call","id":"cu_ID","call_id":"ID","action":{"type":"screenshot"},"pending_safety_checks":[],"status":"completed"}
		 {"type":"computer_call_output","call_id":"ID","output":{"type":"computer_screenshot","image_url":"https://example.com/a.png"}}`,
		`{"type":"reasoning","id":"rs_ID","summary":[],"encrypted_content":"gAAA"}
		 {"type":"local_shell_call","id":"ls_ID","call_id":"ID","action":{"type":"exec","command":["ls"],"env":{}},"status":"completed"}
		 {"type":"local_shell_call_output","id":"ID","output":"a.txt"}`,
		`{"type":"shell_call","call_id":"ID","action":{"commands":["ls"]},"status":"completed"}
		 {"type":"shell_call_output","call_id":"ID","output":[{"stdout":"a.txt","stderr":"","outcome":{"type":"exit","exit_code":0}}]}`,
		`{"type":"reasoning","id":"rs_ID","summary":[]}
		 {"type":"web_search_call","id":"ws_ID","status":"completed","action":{"type":"search","query":"tyres"}}
		 {"type":"message","role":"assistant","content":[{"type":"output_text","text":"Found.","annotations":[]}]}`,
		`{"type":"tool_search_call","id":"tsc_ID","call_id":null,"execution":"server","arguments":{},"status":"completed"}
		 {"type":"tool_search_output","id":"tso_ID","call_id":null,"execution":"server","tools":[],"status":"completed"}`,
		`{"type":"code_interpreter_call","id":"ci_ID","container_id":"c","code":"1+1","outputs":null,"status":"completed"}`,
		`{"type":"mcp_list_tools","id":"mcpl_ID","server_label":"shop","tools":[]}
		 {"type":"mcp_approval_request","id":"ID","server_label":"shop","name":"buy","arguments":"{}"}
		 {"type":"mcp_approval_response","approval_request_id":"ID","approve":true}
		 {"type":"mcp_call","id":"mcp_ID","approval_request_id":"ID","server_label":"shop","name":"buy","arguments":"{}","output":"Done."}`,
	},
	"responses-parts": {
		`{"role":"assistant","parts":[{"type":"reasoning","summary":[]},{"type":"custom_tool_call","call_id":"ID","name":"sql","input":"select 1"}]}
		 {"role":"tool","parts":[{"type":"custom_tool_call_output","call_id":"ID","output":"1"}]}`,
		`{"role":"assistant","parts":[{"type":"reasoning","summary":[]},{"type":"web_search_call","id":"ws_ID","status":"completed"},{"type":"output_text","text":"Found."}]}`,
	},
	"anthropic": {
		`{"role":"assistant","content":[{"type":"server_tool_use","id":"ID","name":"web_search","input":{"query":"tyres"}},{"type":"web_search_tool_result","tool_use_id":"ID","content":[]},{"type":"text","text":"Found."}]}`,
		`{"role":"assistant","content":[{"type":"redacted_thinking","data":"gAAA"},{"type":"mcp_tool_use","id":"ID","name":"buy","server_name":"shop","input":{}},{"type":"mcp_tool_result","tool_use_id":"ID","is_error":false,"content":[{"type":"text","text":"Done."}]}]}`,
		`{"role":"assistant","content":[{"type":"server_tool_use","id":"ID","name":"code_execution","input":{}},{"type":"tool_use","id":"ID_b","name":"look","input":{}}]}
		 {"role":"user","content":[{"type":"tool_result","tool_use_id":"ID_b"}]}
		 {"role":"assistant","content":[{"type":"code_execution_tool_result","tool_use_id":"ID","content":{}},{"type":"text","text":"Found."}]}`,
		`{"role":"assistant","content":[{"type":"tool_use","id":"ID","name":"look","input":{}}]}
		 {"role":"user","content":[{"type":"tool_result","tool_use_id":"ID","content":[{"type":"image","source":{"type":"url","url":"https://example.com/a.png"}}]},{"type":"text","text":"Go on."}]}`,
	},
	"gemini": {
		`{"role":"model","parts":[{"executableCode":{"language":"PYTHON","code":"1+1"}},{"codeExecutionResult":{"outcome":"OUTCOME_OK","output":"2"}},{"text":"Two."}]}`,
		`{"role":"model","parts":[{"tool_call":{"id":"ID"}},{"tool_response":{"id":"ID"}},{"text":"Two."},{"thought_signature":"c2ln"}]}`,
		`{"role":"model","parts":[{"text":"Hm.","thought":true},{"functionCall":{"id":"ID","name":"look","args":{"n":"ID"}},"thoughtSignature":"c2ln"}]}
		 {"role":"user","parts":[{"functionResponse":{"id":"ID","name":"look","response":{"n":"ID"}}}]}`,
		`{"role":"model","parts":[{"functionCall":{"name":"look","args":{"n":"ID"}},"thoughtSignature":"c2ln"}]}
		 {"role":"function","parts":[{"functionResponse":{"name":"look","response":{"n":"ID"}}}]}`,
	},
	"bedrock": {
		`{"role":"assistant","content":[{"citationsContent":{"content":[{"text":"Found."}],"citations":[]}}]}`,
		`{"role":"assistant","content":[{"reasoningContent":{"redactedContent":"gAAA"}},{"toolUse":{"toolUseId":"ID","name":"look","input":{}}}]}
		 {"role":"user","content":[{"toolResult":{"toolUseId":"ID","status":"error","content":[{"json":{"n":1}}]}},{"cachePoint":{"type":"default"}}]}`,
	},
	"ai-sdk": {
		`{"id":"ID","role":"assistant","parts":[{"type":"step-start"},{"type":"dynamic-tool","toolName":"look","toolCallId":"ID","state":"output-error","input":{},"errorText":"No."},{"type":"step-start"},{"type":"text","text":"It failed.","state":"done"}]}`,
		`{"id":"ID","role":"assistant","parts":[{"type":"step-start"},{"type":"tool-buy","toolCallId":"ID","state":"output-denied","input":{},"approval":{"id":"a","approved":false}},{"type":"source-url","sourceId":"s","url":"https://example.com"},{"type":"data-price","data":{"n":1}}]}`,
	},
	"ai-sdk-model": {
		`{"role":"assistant","content":[{"type":"tool-call","toolCallId":"ID","toolName":"buy","input":{}},{"type":"tool-approval-request","approvalId":"a_ID","toolCallId":"ID"}]}
		 {"role":"tool","content":[{"type":"tool-approval-response","approvalId":"a_ID","approved":true}]}
		 {"role":"tool","content":[{"type":"tool-result","toolCallId":"ID","toolName":"buy","output":{"type":"json","value":{"n":1}}}]}`,
		`{"role":"assistant","content":[{"type":"tool-call","toolCallId":"ID","toolName":"web_search","input":{},"providerExecuted":true},{"type":"tool-result","toolCallId":"ID","toolName":"web_search","output":{"type":"text","value":"7"}},{"type":"text","text":"Found."}]}`,
	},
}
