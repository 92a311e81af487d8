package main

import (
	"context"
	"errors"

	"github.com/fastpaca/context-store/client"
	"github.com/openai/openai-go/v4"
	"github.com/openai/openai-go/v4/option"
	"github.com/openai/openai-go/v4/responses"
)

const openAIModel = "gpt-6.1-terra"

// chatStep is the step for Chat Completions.
func chatStep(ctx context.Context, chat *client.Conversation, window *client.Window) (text string, results []any, err error) {
	sdk := openai.NewClient()
	tool := openai.ChatCompletionFunctionTool(openai.FunctionDefinitionParam{Name: toolName, Parameters: toolSchema})
	request := openai.ChatCompletionNewParams{
		Model:           openAIModel,
		Tools:           []openai.ChatCompletionToolUnionParam{tool},
		ReasoningEffort: "none", // tools with reasoning need Responses
	}
	// The window is ready to send. Decoding it into the SDK's types would lose fields.
	response, err := sdk.Chat.Completions.New(ctx, request, option.WithJSONSet("messages", window.Messages))
	if err != nil {
		return "", nil, err
	}
	if len(response.Choices) == 0 {
		return "", nil, errors.New("the provider sent no reply")
	}

	reply := response.Choices[0].Message
	window.Record.Usage = response.Usage
	if _, err := chat.Append(ctx, reply, &client.WriteOptions{Record: window.Record}); err != nil {
		return "", nil, err
	}

	for _, call := range reply.ToolCalls {
		results = append(results, openai.ToolMessage(checkStock(call.Function.Arguments), call.ID))
	}
	return reply.Content, results, nil
}

// responsesStep is the step for Responses, whose reply is a list of items.
func responsesStep(ctx context.Context, chat *client.Conversation, window *client.Window) (text string, results []any, err error) {
	sdk := openai.NewClient()
	request := responses.ResponseNewParams{
		Model:   openAIModel,
		Tools:   []responses.ToolUnionParam{responses.ToolParamOfFunction(toolName, toolSchema, false)},
		Store:   openai.Bool(false),
		Include: []responses.ResponseIncludable{"reasoning.encrypted_content"},
	}
	response, err := sdk.Responses.New(ctx, request, option.WithJSONSet("input", window.Messages))
	if err != nil {
		return "", nil, err
	}

	window.Record.Usage = response.Usage
	if _, err := chat.Append(ctx, response.Output, &client.WriteOptions{Record: window.Record}); err != nil {
		return "", nil, err
	}

	for _, item := range response.Output {
		if item.Type == "function_call" {
			result := responses.ResponseInputItemParamOfFunctionCallOutput(checkStock(item.Arguments.OfString))
			result.OfFunctionCallOutput.CallID = openai.String(item.CallID)
			results = append(results, result)
		}
	}
	return response.OutputText(), results, nil
}
