package inference

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"strings"

	"choir.example/internal/job/generation"
)

// A model with a text label predicts by generating a text in its trainer process, one at a time.
// These limits keep one client from occupying that process.
const (
	defaultReplyTokens = 256
	maxReplyTokens     = 1024
)

var errRecalled = newRequestError(failedModel, errors.New("the release has just been recalled"))

// generate queues one generation, and passes each piece of the text to emit.
func (s *Server) generate(
	ctx context.Context, m *release, x []float32, o generation.Options, emit func(string) error,
) (r generation.Result, err error) {
	if m.model.External == nil || m.model.External.Generate == nil {
		return r, fmt.Errorf("model %s has no trainer on this node", m.model.Name)
	}
	if err := s.generations.enter(s.deps.Now()); err != nil {
		return r, err
	}
	defer func() { s.generations.leave(s.deps.Now()) }()
	r, err = m.model.External.Generate(ctx, x, o, func(piece string) error {
		if _, recalled := s.recalledBlobs.Load(m.digest); recalled {
			return errRecalled
		}
		return emit(piece)
	})
	switch {
	case err != nil:
	case r.Finish == generation.PromptTooLong:
		err = newRequestError(failedInputs,
			errors.New("the prompt exceeds the model's context; shorten it"))
	case r.Finish == generation.InvalidMessages:
		err = newRequestError(failedInputs,
			errors.New("the model's chat template does not accept these roles in this order"))
	}
	return r, err
}

// generator returns predictor.Request.Generate for a prediction or a batch, whose texts are greedy.
func (s *Server) generator(ctx context.Context, m *release) func([]float32) (string, bool, error) {
	return func(x []float32) (_ string, cut bool, _ error) {
		var text strings.Builder
		r, err := s.generate(ctx, m, x, generation.Options{MaxTokens: defaultReplyTokens},
			func(piece string) error {
				text.WriteString(piece)
				return nil
			})
		return text.String(), r.Finish == generation.Length, err
	}
}

// randomSeed returns a seed for sampling a text.
func (s *Server) randomSeed() (uint32, error) {
	var b [4]byte
	_, err := io.ReadFull(s.deps.Rand, b[:])
	return binary.LittleEndian.Uint32(b[:]), err
}
