package predictor

import (
	"errors"
	"fmt"
	"slices"

	"choir.example/internal/usererr"
	"choir.example/model"
	"choir.example/model/task"
)

// MaxGeneratedRows limits the rows of a request whose predictions are texts, because each may take
// seconds.
const MaxGeneratedRows = 8

// generate returns the prediction of a model with a text label.
func (r *Release) generate(q Request, w *Warnings) ([]task.Tensor, error) {
	width, outputs := r.model.Network.Inputs(), r.Outputs()
	switch rows := len(q.Features) / width; {
	case q.Generate == nil:
		return nil, model.ErrExternal
	case q.Reasons:
		return nil, usererr.WithKind(errors.New("a generated text has no "+Reasons), ErrRequest)
	case rows > MaxGeneratedRows:
		return nil, usererr.WithKind(fmt.Errorf("the request has %d rows, but texts are generated for "+
			"at most %d at a time; send fewer rows", rows, MaxGeneratedRows), ErrRequest)
	}
	for x := range slices.Chunk(q.Features, width) {
		text, cut, err := q.Generate(x)
		if err != nil {
			return nil, err
		}
		if cut {
			w.AddNote("a text reached its maximum length, and is incomplete")
		}
		outputs[0].Texts = append(outputs[0].Texts, text)
	}
	return outputs, nil
}
