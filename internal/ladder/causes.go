package ladder

import (
	"net/http"
	"regexp"
	"slices"
	"strings"
)

// causes is a set of the parts of a call that an error may be about.
type causes uint8

const (
	byFiles causes = 1 << iota
	byMarks
	byRoles
	byExtras
	byHistory
	byAnything = byFiles | byMarks | byRoles | byExtras | byHistory
)

// policyCodes are the codes with which providers block a prompt for its content. OpenAI's
// invalid_prompt is not among them, since other servers send it for a malformed or long request.
var policyCodes = []string{
	"content_filter", "ResponsibleAIPolicyViolation", // Azure
	"content_policy_violation", "image_content_policy_violation", "misalignment_policy_violation", "cyber_policy", "bio_policy", // OpenAI
	"moderation_blocked",     // its image generation
	"data_inspection_failed", // Alibaba Cloud
}

// parameters are fields of a request that no window makes valid.
const parameters = `(temperature|top_p|top_k|frequency_penalty|presence_penalty|logit_bias|logprobs|top_logprobs|` +
	`seed|stop_sequences|reasoning_effort|verbosity|service_tier)`

var (
	// policyClass matches the class that begins LiteLLM's message for a verdict.
	policyClass = regexp.MustCompile(`(?m)^([\w.]+: )*(litellm\.)?ContentPolicyViolationError\b`)
	// parameterName matches a parameter as errors name it: alone, in quotes, or before its value.
	parameterName = regexp.MustCompile("(?m)^" + parameters + "(:|$)|['\"`]" + parameters + "['\"`]|\\b" + parameters + "=")
	// conversationName matches an error that names or quotes the messages, which may have any word.
	conversationName = regexp.MustCompile(`\b(messages|content|role)\b|\binput[.\[]`)

	// fileWord matches "image_url", but not "profile", "documentation" or the `File "x.py"` of a traceback.
	fileWord = regexp.MustCompile(`(?im)(^|[^a-z])(file|image|photo|audio|video|document|pdf|mime|media|multimodal|download(ing)?)s?` +
		`($|[^a-z ]| [^"])`)
	// pageTag matches the error page of a proxy, which may have any word, such as "document" in a script.
	pageTag      = regexp.MustCompile(`(?i)<(html|body|script)\b`)
	downloadWord = regexp.MustCompile(`(?i)\bdownload`)
	markName     = regexp.MustCompile(`(?i)cache.?control|prompt.cach`)
	roleName     = regexp.MustCompile(`(?i)\b(role|system message)s?\b`)
	// unconvertible matches the class and the message with which an SDK rejects a part. LangChain uses plain classes,
	// so the words count too, unless the client has withheld them.
	unconvertible = regexp.MustCompile(`(?m)^AI_(UnsupportedFunctionality|NoSuchProviderReference|InvalidDataContent)Error\b|` +
		`^(Value|NotImplemented)?Error($|: .*(?i:` + aboutFiles + `.*` + aboutSupport + `|` + aboutSupport + `.*` + aboutFiles + `))`)
)

const (
	aboutFiles   = `(file|image|audio|video|document|mime|media)`
	aboutSupport = `(support|implement|must|invalid|required|malformed|not recognized)`
)

// IsFinal reports whether no window can help, whatever the status.
func (e *Error) IsFinal() bool { return e.isVerdict() || e.isAboutParameter() }

// isVerdict reports whether a policy has blocked the call. A retry with less would work around the
// provider's filter, and count against the account. Codes in the message are ignored: it may quote the user.
func (e *Error) isVerdict() bool {
	behindLiteLLM := e.object.Object("provider_specific_fields").Object("innererror")
	codes := []string{e.object.Text("code"), e.object.Text("type"), e.object.Object("innererror").Text("code"), behindLiteLLM.Text("code")}
	hasCode := slices.ContainsFunc(codes, func(code string) bool { return slices.Contains(policyCodes, code) })
	// Some models on Azure return a filtered choice with the status 400.
	isFiltered := strings.HasPrefix(e.firstChoice().Text("finish_reason"), "content_filter")
	return hasCode || isFiltered || policyClass.MatchString(e.text)
}

func (e *Error) isAboutParameter() bool {
	// Any other error about the length of the reply may be an overflow.
	if e.object.Text("param") == "max_tokens" {
		return e.object.Text("code") == "unsupported_parameter"
	}
	return parameterName.MatchString(e.text) && !conversationName.MatchString(e.text)
}

// MayBlameCall is false if the status rules out every retry, as that of a rate limit does.
func (e *Error) MayBlameCall() bool {
	return e.causes(&Call{AddsMarks: true}) != 0 || e.mayRejectContent()
}

// mayRejectContent reports whether a server error need not be an outage. llama-server rejects an image for a
// text model with 500, and a role that its template lacks. A proxy turns that into 502.
func (e *Error) mayRejectContent() bool {
	return (e.Status == http.StatusInternalServerError || e.Status == http.StatusBadGateway) && !pageTag.MatchString(e.text)
}

// causes returns the parts of a call that are worth leaving out.
func (e *Error) causes(c *Call) (found causes) {
	switch e.Status {
	case http.StatusBadRequest, http.StatusRequestEntityTooLarge, http.StatusUnprocessableEntity:
		return byAnything
	case http.StatusForbidden, http.StatusNotFound, http.StatusGone, http.StatusUnsupportedMediaType:
		// OpenAI cannot resolve a stored reasoning item that has only its id.
		if e.object.Text("param") == "input" {
			return byFiles | byExtras
		}
		return byFiles // an unknown model looks the same, so no message is cut
	case 0:
		// A code, such as ECONNRESET, is that of a connection.
		isUnconvertible := unconvertible.MatchString(e.text) && e.object.Get("code") == nil
		// The application's own stream hides the error of a download.
		if c.IsDownload || isUnconvertible {
			return byFiles
		}
	}
	if c.IsDownload {
		return 0
	}
	// A breakpoint of ours makes a text a list, on which a proxy may fail without naming it.
	failsOnList := c.AddsMarks && e.Status == http.StatusInternalServerError
	if failsOnList || e.Status/100 == 5 && markName.MatchString(e.text) {
		found |= byMarks
	}
	if e.mayRejectContent() && roleName.MatchString(e.text) {
		found |= byRoles
	}
	if e.mayRejectContent() && (fileWord.MatchString(e.text) || len(e.namedFiles(c.Files)) > 0) {
		found |= byFiles
	}
	return found
}
