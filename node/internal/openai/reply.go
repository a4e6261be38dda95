package openai

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strings"
	"time"

	"choir.example/internal/job/generation"
)

// writeTimeout limits how long a client that does not read its stream can hold up the trainer.
const writeTimeout = 10 * time.Second

// ErrStopped means that a reply has reached a stop sequence, and is complete.
var ErrStopped = errors.New("the reply has reached a stop sequence")

// Reply writes one completion, either at once or as a stream of server-sent events. It sends
// nothing before the first piece, so that an early failure still has its status code.
type Reply struct {
	ID      string
	Release string // identifies the model's weights, as system_fingerprint
	Created time.Time
	Request *Request
	To      http.ResponseWriter

	text      strings.Builder
	undecided string // text that is held back, because it may begin a stop sequence
	stopped   bool   // the text has reached a stop sequence
	streaming bool   // the stream's headers have been sent
}

type object = map[string]any

func (r *Reply) envelope(kind string, choices ...object) object {
	return object{"id": r.ID, "object": kind, "created": r.Created.Unix(), "model": r.Request.Model,
		"system_fingerprint": r.Release, "choices": append([]object{}, choices...)}
}

func (r *Reply) chunk(delta object, finish any) object {
	if !r.streaming {
		delta["role"] = "assistant"
	}
	return r.envelope("chat.completion.chunk",
		object{"index": 0, "delta": delta, "finish_reason": finish})
}

// Add adds a piece of the text. It returns ErrStopped once the text is complete, or another error
// if the client is gone.
func (r *Reply) Add(piece string) error {
	if r.stopped {
		return ErrStopped
	}
	var text string
	text, r.stopped = cutAtStop(r.undecided+piece, r.Request.Stop)
	if r.stopped {
		r.undecided = ""
		return cmp.Or(r.send(text), ErrStopped)
	}
	text, r.undecided = splitUndecided(text, r.Request.Stop)
	return r.send(text)
}

func (r *Reply) send(piece string) error {
	if piece == "" {
		return nil
	}
	if !r.Request.Stream {
		r.text.WriteString(piece)
		return nil
	}
	return r.event(encode(r.chunk(object{"content": piece}, nil)))
}

// Finish ends the reply. Write errors are ignored, because they mean that the client is gone.
func (r *Reply) Finish(result generation.Result) {
	_ = r.send(r.undecided)
	if r.stopped {
		result.Finish = generation.Stop
	}
	usage := object{"prompt_tokens": result.PromptTokens, "completion_tokens": result.ReplyTokens,
		"total_tokens": result.PromptTokens + result.ReplyTokens}
	if !r.Request.Stream {
		whole := r.envelope("chat.completion", object{"index": 0, "finish_reason": result.Finish,
			"message": object{"role": "assistant", "content": r.text.String()}})
		whole["usage"] = usage
		write(r.To, http.StatusOK, whole)
		return
	}
	_ = r.event(encode(r.chunk(object{}, result.Finish)))
	if r.Request.IncludeUsage {
		last := r.envelope("chat.completion.chunk")
		last["usage"] = usage
		_ = r.event(encode(last))
	}
	_ = r.event([]byte("[DONE]"))
}

// Fail ends the reply with an error. In a stream that has begun, the error is its last event.
func (r *Reply) Fail(status int, code string, err error) {
	if r.streaming {
		_ = r.event(encode(errorBody(status, code, err)))
	} else {
		WriteError(r.To, status, code, err)
	}
}

func (r *Reply) event(data []byte) error {
	if !r.streaming {
		r.streaming = true
		r.To.Header().Set("Content-Type", "text/event-stream")
		r.To.Header().Set("Cache-Control", "no-cache")
	}
	// An in-process caller supports neither deadlines nor flushing, and needs neither.
	connection := http.NewResponseController(r.To)
	_ = connection.SetWriteDeadline(time.Now().Add(writeTimeout))
	_, err := fmt.Fprintf(r.To, "data: %s\n\n", data)
	_ = connection.Flush() // after a failure, the next write fails too
	_ = connection.SetWriteDeadline(time.Time{})
	return err
}

// WriteModels lists the models with the given names.
func WriteModels(w http.ResponseWriter, names []string) {
	models := []object{}
	for _, name := range names {
		models = append(models, modelBody(name))
	}
	write(w, http.StatusOK, object{"object": "list", "data": models})
}

// WriteModel describes one model.
func WriteModel(w http.ResponseWriter, name string) { write(w, http.StatusOK, modelBody(name)) }

func modelBody(name string) object {
	return object{"id": name, "object": "model", "created": 0, "owned_by": "choir"}
}

// WriteError sends an error. `code` is its machine-readable reason.
func WriteError(w http.ResponseWriter, status int, code string, err error) {
	write(w, status, errorBody(status, code, err))
}

func errorBody(status int, code string, err error) object {
	kind := "invalid_request_error"
	if status >= http.StatusInternalServerError {
		kind = "server_error"
	}
	return object{"error": object{"message": err.Error(), "type": kind, "code": code}}
}

func write(w http.ResponseWriter, status int, body object) {
	w.Header().Set("Content-Type", "application/json")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	w.WriteHeader(status)
	_, _ = w.Write(encode(body))
}

func encode(body object) []byte {
	b, _ := json.Marshal(body) // cannot fail: it holds only strings and integers
	return b
}
