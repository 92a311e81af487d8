package message

import "testing"

func TestAISDKModel(t *testing.T) {
	check(t, []sample{
		{`{"role":"assistant","content":[{"type":"reasoning","text":"x"},{"type":"tool-call","toolCallId":"c1","toolName":"f","input":{}}]}`,
			"ai-sdk-model assistant: reasoning call(c1)"},
		{`{"role":"tool","content":[{"type":"tool-result","toolCallId":"c1","toolName":"f","output":{"type":"text","value":"7"}}]}`, "ai-sdk-model tool: result(c1)"},
		{`{"role":"user","content":[{"type":"image","image":"aGk="},{"type":"file","data":"aGk=","mediaType":"application/pdf"}]}`, "ai-sdk-model user*: media media"},
		{`{"role":"tool","content":[{"type":"tool-approval-response","approvalId":"a","approved":true}]}`, "ai-sdk-model tool: other"},
	})
}

func TestTanStack(t *testing.T) {
	const call = `{"type":"tool-call","id":"c1","name":"f","arguments":"{}","state":"input-complete"`
	check(t, []sample{
		{`{"role":"assistant","parts":[` + call + `,"output":7},{"type":"tool-result","toolCallId":"c1","content":"7","state":"complete"}]}`,
			"fastpaca assistant: call(c1) result(c1)"},
		{`{"role":"assistant","parts":[` + call + `,"output":7}]}`, "fastpaca assistant: callresult(c1)"},
		{`{"role":"assistant","parts":[` + call + `}]}`, "fastpaca assistant: call(c1)"},
		{`{"role":"assistant","parts":[{"type":"tool-call","toolCallId":"c1","id":"x","name":"f","state":"input-available"}]}`, "ai-sdk assistant: open(c1)"},
	})
}

func TestAISDK(t *testing.T) {
	check(t, []sample{
		{`{"id":"2","role":"assistant","parts":[{"type":"step-start"},{"type":"reasoning","text":"x"},{"type":"tool-search_results","toolCallId":"c2","state":"output-available","input":{},"output":{}},{"type":"text","text":"Found."}]}`,
			"ai-sdk assistant: marker reasoning callresult(c2) text"},
		{`{"role":"assistant","parts":[{"type":"dynamic-tool","toolName":"f","toolCallId":"c2","state":"input-available"}]}`, "ai-sdk assistant: open(c2)"},
		{`{"role":"assistant","parts":[{"type":"tool-result","toolCallId":"c2","state":"output-available"},{"type":"tool-get_output","toolCallId":"c3"}]}`,
			"ai-sdk assistant: callresult(c2) callresult(c3)"},
		{`{"role":"user","parts":[{"type":"file","mediaType":"image/png","url":"data:image/png;base64,"},{"type":"data-x","data":{}}]}`, "ai-sdk user*: media other"},
	})
}
