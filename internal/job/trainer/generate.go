package trainer

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"choir.example/internal/job/generation"
)

// ErrNoGenerator is returned if a trainer cannot generate texts.
var ErrNoGenerator = errors.New("the trainer has no function that is decorated with " +
	"@choir.generator")

const (
	// pieceTimeout limits the wait for each piece of a text. The first includes reading the prompt.
	pieceTimeout = 2 * time.Minute
	// maxTextBytes bounds a text even if the trainer ignores max_tokens.
	maxTextBytes = 64 << 10
)

var (
	goOn = []byte(`{"bytes":0}` + "\n")
	halt = []byte(`{"stop":true,"bytes":0}` + "\n")
)

// Generate implements generation.Func. A generation that ends early leaves the process running,
// because loading a language model takes many seconds: the trainer is told to stop after its next
// piece instead.
func (s *Session) Generate(
	ctx context.Context, x []float32, o generation.Options, emit func(string) error,
) (result generation.Result, err error) {
	q := s.request("generate", 1)
	q.Options, q.Seed = o, o.Seed
	var stopped error
	err = s.program.do(ctx, s.caller, s.Code, func(c *process) error {
		if stopped = ctx.Err(); stopped != nil {
			return nil
		}
		if !c.generates {
			stopped = ErrNoGenerator
			return nil
		}
		patient, cancel := context.WithCancelCause(context.WithoutCancel(ctx))
		defer cancel(nil)
		silence := time.AfterFunc(pieceTimeout, func() { cancel(errTimeout) })
		defer silence.Stop()
		pieces, size, cut := 0, 0, false
		q.onText = func(text string) ([]byte, error) {
			if stopped != nil || cut {
				return nil, errors.New("the process went on generating after it was told to stop")
			}
			silence.Reset(pieceTimeout)
			pieces, size = pieces+1, size+len(text)
			cut, stopped = size > maxTextBytes || pieces > maxTextBytes, ctx.Err()
			if !cut && stopped == nil && text != "" {
				stopped = emit(text)
			}
			if cut || stopped != nil {
				return halt, nil
			}
			return goOn, nil
		}
		if err := s.attach(patient, c, q); err != nil {
			return err
		}
		r, err := c.roundTrip(patient, q, &stream{x: x, rows: 1})
		if err != nil {
			return cmp.Or(context.Cause(patient), err)
		}
		switch result = r.Result; {
		case cut:
			result.Finish = generation.Length
		case result.Finish == "":
			result.Finish = generation.Stop
		}
		return checkFinish(result.Finish)
	})
	return result, cmp.Or(err, stopped)
}

func checkFinish(finish string) error {
	switch finish {
	case generation.Stop, generation.Length, generation.PromptTooLong, generation.InvalidMessages:
		return nil
	}
	// The value is not quoted, because it could be a part of the text.
	return fmt.Errorf("the process sent an unknown value of finish; expected %s or %s",
		generation.Stop, generation.Length)
}
