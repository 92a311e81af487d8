package main

import (
	"context"

	"github.com/anthropics/anthropic-sdk-go/v2"
	"github.com/anthropics/anthropic-sdk-go/v2/option"
	"github.com/fastpaca/context-store/client"
)

// claudeStep is the step for Anthropic's Messages.
func claudeStep(ctx context.Context, chat *client.Conversation, window *client.Window) (text string, results []any, err error) {
	sdk := anthropic.NewClient()
	tool := anthropic.ToolUnionParamOfTool(anthropic.ToolInputSchemaParam{Properties: toolProperties}, toolName)
	request := anthropic.MessageNewParams{Model: "claude-opus-5-6", MaxTokens: 4096, Tools: []anthropic.ToolUnionParam{tool}}
	// The window is ready to send. Decoding it into the SDK's types would lose fields.
	options := []option.RequestOption{option.WithJSONSet("messages", window.Messages)}
	if window.System != nil {
		options = append(options, option.WithJSONSet("system", window.System))
	}
	reply, err := sdk.Messages.New(ctx, request, options...)
	if err != nil {
		return "", nil, err
	}

	window.Record.Usage = reply.Usage
	if _, err := chat.Append(ctx, reply, &client.WriteOptions{Record: window.Record}); err != nil {
		return "", nil, err
	}

	for _, block := range reply.Content {
		text += block.Text
		if block.Type == "tool_use" {
			result := anthropic.NewToolResultBlock(block.ID, checkStock(string(block.Input)), false)
			results = append(results, anthropic.NewUserMessage(result)) // the window joins them
		}
	}
	return text, results, nil
}
