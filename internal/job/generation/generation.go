// Package generation defines how a node asks a model's external trainer for a text. It has no
// dependencies, so that model files, the trainer's client and the prediction server can share it.
// proto/trainer.md describes the messages.
package generation

import "context"

// Func generates the text for the row with the features x, and passes each piece to `emit` as it
// arrives. It stops early, and returns the error, if ctx ends or emit fails.
type Func func(ctx context.Context, x []float32, o Options, emit func(string) error) (Result, error)

// Options control one generation.
type Options struct {
	// Messages is the whole conversation of a chat request. It is nil for a plain prediction.
	Messages    []Message `json:"messages,omitempty"`
	MaxTokens   int       `json:"max_tokens,omitempty"`
	Temperature float64   `json:"temperature,omitempty"` // 0 selects the likeliest token
	TopP        float64   `json:"top_p,omitempty"`       // 0 means 1
	Seed        uint32    `json:"-"`
}

// Message is one turn of a conversation.
type Message struct {
	Role    string `json:"role"` // system, user or assistant
	Content string `json:"content"`
}

// Result describes a finished generation.
type Result struct {
	Finish       string `json:"finish"`
	PromptTokens int    `json:"prompt_tokens"`
	ReplyTokens  int    `json:"reply_tokens"`
}

// The values of Result.Finish. With the last two, the trainer rejects the request.
const (
	Stop            = "stop"
	Length          = "length"
	PromptTooLong   = "prompt_too_long"
	InvalidMessages = "invalid_messages"
)
