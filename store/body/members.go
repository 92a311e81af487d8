package body

import "github.com/fastpaca/context-store/internal/jsonscan"

// member is the name of a member that the server reads, somewhere in a body.
type member uint8

const (
	memberOther member = iota
	memberMessage
	memberMessages
	memberReplacement
	memberIfVersion
	memberRole
	memberParts
	memberMetadata
	memberTokenCount
	memberSeq
	memberInsertedAt
	memberType
	memberText
	memberTokenBudget
	memberTriggerRatio
	memberPolicy
	memberStrategy
	memberConfig
	memberLimit
	memberSkipKinds
	// The names for the id that ties a tool's result to its call. Where a part has several, the
	// first in this order counts.
	memberToolCallID
	memberToolCallIDCamel
	memberToolUseID
	memberCallID
	memberID

	memberTokenEstimator
	memberContexts
	memberScopes
	memberExpiresIn
	memberSubject
	memberToken
	memberKeep
	memberThroughSeq
	memberClaimID
	memberTTL
	memberUsedTokens
	memberInputTokens
	memberUsage
	memberIfMetadata
	memberFrom
	memberFromSeq
	memberOnSameID
	memberEdits
	memberTTLSeconds
	memberThrough
	memberItems
	memberContext
	memberOffset
	memberChunks
	memberErased
	memberMergeMetadata
	memberRecord
	memberUnsavedID
	memberInstructions
	memberHistory
	memberSummaries
	memberMore
	memberAllowOverBudget
	memberCall
	memberAfterSeq
	memberAfterID
	memberReplaceSeq
	memberCount
)

var memberNames = [memberCount]string{
	memberMessage: "message", memberMessages: "messages",
	memberReplacement: "replacement", memberIfVersion: "if_version",
	memberRole: "role", memberParts: "parts", memberMetadata: "metadata",
	memberTokenCount: "token_count", memberSeq: "seq", memberInsertedAt: "inserted_at",
	memberType: "type", memberText: "text",
	memberTokenBudget: "token_budget", memberTriggerRatio: "trigger_ratio", memberPolicy: "policy",
	memberSubject:  "subject",
	memberContexts: "contexts", memberScopes: "scopes", memberExpiresIn: "expires_in", memberToken: "token",
	memberStrategy: "strategy", memberConfig: "config", memberLimit: "limit",
	memberSkipKinds: "skip_kinds", memberToolCallID: "tool_call_id",
	memberToolCallIDCamel: "toolCallId", memberToolUseID: "tool_use_id", memberCallID: "call_id",
	memberID: "id", memberTokenEstimator: "token_estimator", memberKeep: "keep",
	memberThroughSeq: "through_seq", memberClaimID: "claim_id", memberTTL: "ttl_ms",
	memberUsedTokens: "used_tokens", memberInputTokens: "input_tokens", memberUsage: "usage",
	memberIfMetadata: "if_metadata_version",
	memberFrom:       "from", memberFromSeq: "from_seq", memberOnSameID: "on_same_id", memberEdits: "edits",
	memberTTLSeconds: "ttl_seconds", memberThrough: "through", memberItems: "items",
	memberContext: "context",
	memberOffset:  "offset", memberChunks: "chunks", memberErased: "erased",

	memberMergeMetadata: "merge_metadata", memberRecord: "record",
	memberUnsavedID: "unsaved_id", memberInstructions: "instructions", memberHistory: "history",
	memberSummaries: "summaries", memberMore: "more", memberAllowOverBudget: "allow_over_budget", memberCall: "call",
	memberAfterSeq: "after_seq", memberAfterID: "after_id", memberReplaceSeq: "replace_seq",
}

const memberNameMax = len("if_metadata_version")

func (m member) String() string { return memberNames[m] }

// isPlain says whether a message with this member may still be one of nothing but text.
func (m member) isPlain() bool {
	switch m {
	case memberRole, memberParts, memberMetadata, memberTokenCount, memberSeq, memberInsertedAt, memberID:
		return true
	}
	return false
}

// member looks up a raw name. Names may be escaped: "ro\u006ce" is role.
func (p *Parser) member(raw []byte) member {
	name := raw[1 : len(raw)-1]
	if jsonscan.HasEscapes(name) {
		if len(name) > 6*memberNameMax {
			return memberOther
		}
		name = p.unescape(raw)
	}
	if m := messageMember(name); m != memberOther {
		return m
	}
	return requestMember(name)
}

// messageMember looks up a member of messages and their parts.
func messageMember(name []byte) member {
	switch string(name) { // compiles to a search by length and bytes
	case "role":
		return memberRole
	case "parts":
		return memberParts
	case "metadata":
		return memberMetadata
	case "token_count":
		return memberTokenCount
	case "seq":
		return memberSeq
	case "inserted_at":
		return memberInsertedAt
	case "type":
		return memberType
	case "text":
		return memberText
	case "tool_call_id":
		return memberToolCallID
	case "toolCallId":
		return memberToolCallIDCamel
	case "tool_use_id":
		return memberToolUseID
	case "call_id":
		return memberCallID
	case "id":
		return memberID
	case "erased":
		return memberErased
	}
	return memberOther
}

// requestMember looks up a member of what stands around messages, and of other requests.
func requestMember(name []byte) member {
	switch string(name) {
	case "message":
		return memberMessage
	case "messages":
		return memberMessages
	case "after_seq":
		return memberAfterSeq
	case "after_id":
		return memberAfterID
	case "replace_seq":
		return memberReplaceSeq
	case "replacement":
		return memberReplacement
	case "if_version":
		return memberIfVersion
	case "token_budget":
		return memberTokenBudget
	case "trigger_ratio":
		return memberTriggerRatio
	case "policy":
		return memberPolicy
	case "strategy":
		return memberStrategy
	case "config":
		return memberConfig
	case "limit":
		return memberLimit
	case "skip_kinds":
		return memberSkipKinds
	case "token_estimator":
		return memberTokenEstimator
	case "keep":
		return memberKeep
	case "through_seq":
		return memberThroughSeq
	case "claim_id":
		return memberClaimID
	case "ttl_ms":
		return memberTTL
	case "used_tokens":
		return memberUsedTokens
	case "input_tokens":
		return memberInputTokens
	case "usage":
		return memberUsage
	case "if_metadata_version":
		return memberIfMetadata
	case "record":
		return memberRecord
	case "unsaved_id":
		return memberUnsavedID
	case "instructions":
		return memberInstructions
	case "history":
		return memberHistory
	case "summaries":
		return memberSummaries
	case "more":
		return memberMore
	case "allow_over_budget":
		return memberAllowOverBudget
	case "call":
		return memberCall
	case "merge_metadata":
		return memberMergeMetadata
	}
	return editMember(name)
}

// editMember is requestMember for edits, forks, drafts and tokens.
func editMember(name []byte) member {
	switch string(name) {
	case "from":
		return memberFrom
	case "from_seq":
		return memberFromSeq
	case "on_same_id":
		return memberOnSameID
	case "context":
		return memberContext
	case "items":
		return memberItems
	case "edits":
		return memberEdits
	case "ttl_seconds":
		return memberTTLSeconds
	case "through":
		return memberThrough
	case "offset":
		return memberOffset
	case "chunks":
		return memberChunks
	case "contexts":
		return memberContexts
	case "scopes":
		return memberScopes
	case "subject":
		return memberSubject
	case "expires_in":
		return memberExpiresIn
	case "token":
		return memberToken
	}
	return memberOther
}

// seen is the set of members that an object had so far.
type seen uint64

// twice adds m, and says whether it was there before.
func (s *seen) twice(m member) bool {
	was := s.has(m)
	*s |= 1 << m
	return was
}

func (s seen) has(m member) bool { return s>>m&1 != 0 }
