// Package openai reads requests and writes replies in the format of OpenAI's Chat Completions API,
// which most clients of language models speak. It covers plain text conversations, and rejects the
// options that a reply would otherwise violate silently. Tools may be offered, and are never
// called.
//
// Its errors never quote a message, because clients and proxies log errors.
package openai

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"choir.example/internal/job/generation"
)

// Limits of a request's conversation. As JSON, it must also fit into a message to the trainer.
const (
	MaxMessages    = 64
	MaxPromptBytes = 16 << 10
)

// Request is a valid request for a chat completion. Its last message is the user's.
type Request struct {
	Model string
	User  string // identifies the customer; may be empty
	generation.Options
	Stop         []string // the reply ends before the first of these texts; none is empty
	HasSeed      bool
	Stream       bool
	IncludeUsage bool // a stream ends with the numbers of tokens
}

// Question returns the user's last message.
func (r *Request) Question() string { return r.Messages[len(r.Messages)-1].Content }

type requestBody struct {
	Model, User string
	Messages    []struct {
		Role    string
		Content json.RawMessage
	}
	SafetyIdentifier    string `json:"safety_identifier"` // OpenAI's newer name for user
	Stop                any
	MaxTokens           *int `json:"max_tokens"`
	MaxCompletionTokens *int `json:"max_completion_tokens"`
	Temperature         float64
	TopP                *float64 `json:"top_p"`
	Seed                *int64
	Stream              bool
	StreamOptions       struct {
		IncludeUsage bool `json:"include_usage"`
	} `json:"stream_options"`
}

// unsupported lists the options that change a reply but are not implemented, each with the values
// that ask for nothing.
var unsupported = []struct {
	name    string
	neutral []string
}{
	{"n", []string{`1`}}, {"logprobs", []string{`false`}}, {"logit_bias", []string{`{}`}},
	{"frequency_penalty", []string{`0`}}, {"presence_penalty", []string{`0`}},
	{"response_format", []string{`{"type":"text"}`}}, {"modalities", []string{`["text"]`}},
}

// ParseRequest decodes and checks a request's body. Its max_tokens defaults to defaultTokens, and
// is capped at maxTokens.
func ParseRequest(body []byte, defaultTokens, maxTokens int) (*Request, error) {
	var b requestBody
	var keys map[string]any
	if err := cmp.Or(json.Unmarshal(body, &keys), json.Unmarshal(body, &b)); err != nil {
		if wrong, ok := errors.AsType[*json.UnmarshalTypeError](err); ok && wrong.Field != "" {
			return nil, fmt.Errorf("%s has the wrong type", wrong.Field)
		}
		return nil, errors.New("the body is not a JSON object")
	}
	for _, option := range unsupported {
		value, _ := json.Marshal(keys[option.name]) // it has just been decoded
		if keys[option.name] != nil && !slices.Contains(option.neutral, string(value)) {
			return nil, fmt.Errorf("%s is not supported; remove it", option.name)
		}
	}
	for _, name := range []string{"tool_choice", "function_call"} {
		if forcesCall(keys[name]) {
			return nil, fmt.Errorf("%s forces a call, but the model cannot call tools; "+
				"expected auto or none", name)
		}
	}
	stop, err := parseStop(b.Stop)
	if err != nil {
		return nil, err
	}
	r := &Request{Model: b.Model, User: cmp.Or(b.User, b.SafetyIdentifier), Stop: stop,
		Stream: b.Stream, IncludeUsage: b.StreamOptions.IncludeUsage}
	r.MaxTokens = min(*cmp.Or(b.MaxCompletionTokens, b.MaxTokens, &defaultTokens), maxTokens)
	r.Temperature, r.TopP = b.Temperature, *cmp.Or(b.TopP, new(1.0))
	if b.Seed != nil {
		r.Seed, r.HasSeed = uint32(*b.Seed), true
	}
	switch {
	case r.Model == "":
		return nil, errors.New("model is missing; GET /v1/models lists the models")
	case b.SafetyIdentifier != "" && b.SafetyIdentifier != r.User:
		return nil, errors.New("user and safety_identifier differ, but a row has one owner; " +
			"send only one of them")
	case r.MaxTokens < 1:
		return nil, fmt.Errorf("max_tokens is %d; expected at least 1", r.MaxTokens)
	case r.Temperature < 0 || r.Temperature > 2:
		return nil, fmt.Errorf("temperature is %v; expected 0 to 2", r.Temperature)
	case r.TopP < 0 || r.TopP > 1:
		return nil, fmt.Errorf("top_p is %v; expected 0 to 1", r.TopP)
	case r.TopP == 0: // only the likeliest token is left
		r.Temperature = 0
	}
	return r, r.readMessages(&b)
}

// forcesCall reports whether a value of tool_choice or function_call rules out a reply in words.
func forcesCall(choice any) bool {
	if named, ok := choice.(object); ok {
		allowed, _ := named["allowed_tools"].(object)
		return allowed["mode"] != "auto"
	}
	return choice != nil && choice != "auto" && choice != "none"
}

func (r *Request) readMessages(b *requestBody) error {
	if n := len(b.Messages); n < 1 || n > MaxMessages {
		return fmt.Errorf("there are %d messages; expected 1 to %d", n, MaxMessages)
	}
	size := 0
	for i, m := range b.Messages {
		role := m.Role
		if role == "developer" { // OpenAI's newer name
			role = "system"
		}
		if role != "system" && role != "user" && role != "assistant" {
			return fmt.Errorf("messages[%d]: expected the role system, user or assistant", i)
		}
		text, ok := textOf(m.Content)
		if !ok {
			return fmt.Errorf("messages[%d]: expected content that is a string or parts of type text", i)
		}
		r.Messages = append(r.Messages, generation.Message{Role: role, Content: text})
		size += len(text)
	}
	switch last := r.Messages[len(r.Messages)-1]; {
	case size > MaxPromptBytes:
		return fmt.Errorf("the messages have %d bytes; expected at most %d", size, MaxPromptBytes)
	case last.Role != "user" || strings.TrimSpace(last.Content) == "":
		return errors.New("the last message must have the role user, and must not be empty")
	}
	return nil
}

// textOf returns a message's content, which is a string or a list of text parts.
func textOf(content json.RawMessage) (text string, ok bool) {
	if json.Unmarshal(content, &text) == nil {
		return text, true
	}
	var parts []struct{ Type, Text string }
	if json.Unmarshal(content, &parts) != nil {
		return "", false
	}
	var texts []string
	for _, p := range parts {
		if p.Type != "text" {
			return "", false
		}
		texts = append(texts, p.Text)
	}
	return strings.Join(texts, "\n"), true
}
