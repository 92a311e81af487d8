package ladder

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestErrorInsideASuccessHasItsOwnStatus(t *testing.T) {
	for failure, want := range map[string]int{
		`{"error":{"code":"422"}}`:                                                422,
		`{"error":{"code":502,"type":"invalid_request_error"}}`:                   502,
		`{"choices":[{"error":{"code":400}}]}`:                                    400,
		`{"error":{"type":"invalid_request_error"}}`:                              400,
		`{"response":{"error":{"code":"failed_to_download_image"}}}`:              400,
		`{"error":{"type":"invalid_request_error","code":"rate_limit_exceeded"}}`: 200,
		`{"error":{"type":"overloaded_error","message":"invalid"}}`:               200,
	} {
		require.Equal(t, want, ReadError(200, []byte(failure)).Status, failure)
	}
}

func TestVerdictsAreKnownByTheirCode(t *testing.T) {
	for failure, want := range map[string]bool{
		`{"error":{"code":"content_filter"}}`:                                                           true,
		`{"error":{"type":"image_generation_user_error","code":"moderation_blocked"}}`:                  true,
		`{"type":"error","code":"cyber_policy"}`:                                                        true,
		`{"response":{"error":{"code":"image_content_policy_violation"}}}`:                              true,
		`{"error":{"code":"400","type":"content_policy_violation"}}`:                                    true,
		`{"choices":[{"error":{"code":"content_filter"}}]}`:                                             true,
		`{"choices":[{"finish_reason":"content_filter"}]}`:                                              true,
		`{"error":{"provider_specific_fields":{"innererror":{"code":"ResponsibleAIPolicyViolation"}}}}`: true,
		`{"error":{"message":"unknown field content_filter","param":"content_filter"}}`:                 false,
		`{"error":{"code":"content_filter_error"}}`:                                                     false,
		`{"error":{"code":"invalid_prompt"}}`:                                                           false,
		`content_filter`:                                                                                false,
	} {
		require.Equal(t, want, ReadError(400, []byte(failure)).IsFinal(), failure)
	}
}

func TestErrorsThatNameAField(t *testing.T) {
	for failure, want := range map[string]bool{
		`{"error":{"message":"messages.0.sender: extra inputs are not permitted"}}`: true,
		`{"detail":[{"loc":["body","messages",0,"sender"]}]}`:                       true,
		`{"error":{"message":"未知字段sender"}}`:                                        true,
		`sender is not allowed`:                                                     true,
		`unknown senders, such as "sender"`:                                         true,
		`{"detail":[{"msg":"too long","input":{"content":"the sender"}}]}`:          false,
		`{"error":{"sender":"proxy"}}`:                                              false,
		`unknown field resender`:                                                    false,
		`unknown field sender_id`:                                                   false,
		`unknown field x-sender`:                                                    false,
		`unknown field sender2`:                                                     false,
		`unknown field senderName`:                                                  false,
	} {
		require.Equal(t, want, ReadError(400, []byte(failure)).Names("sender"), failure)
	}
}

func TestErrorsAboutAParameter(t *testing.T) {
	for failure, want := range map[string]bool{
		`{"error":{"param":"seed","message":"Too large."}}`:                      true,
		`{"error":{"message":"This model has no 'top_k'."}}`:                     true,
		`{"error":{"message":"Remove temperature=0.2."}}`:                        true,
		`{"error":{"message":"Cannot read: what is the temperature in Tartu?"}}`: false,
		`{"error":{"message":"Bad messages: [{\"temperature\": 17}]"}}`:          false,
		`{"error":{"param":"input[2].seed","message":"Unknown field 'seed'."}}`:  false,
	} {
		require.Equal(t, want, ReadError(400, []byte(failure)).IsFinal(), failure)
	}
}

func TestServerErrorsThatSpeakOfFiles(t *testing.T) {
	for failure, want := range map[string]bool{
		`{"error":"no support for image_url"}`:               true,
		`cannot decode the file`:                             true,
		`{"error":"see the documentation of your profile"}`:  false,
		`{"error":"Traceback:\n  File \"main.py\", line 1"}`: false,
		`<html><script>document.write(1)</script></html>`:    false,
	} {
		require.Equal(t, want, ReadError(500, []byte(failure)).causes(&Call{}) == byFiles, failure)
	}
}
