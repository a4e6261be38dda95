package trainer

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"os"
	"slices"

	"choir.example/fedavg"
	"choir.example/internal/encoding/raw"
	"choir.example/internal/job/family"
	"choir.example/internal/job/trainermetrics"
	"choir.example/internal/platform/memory"
	"choir.example/model"
)

// Session is one model in a file that a trainer can reach. It implements fedavg.Trainer. Only
// Predict is safe for concurrent use.
type Session struct {
	X, Y     []float32    // rows to train on; nil if the trainer has data of its own
	Source   model.Source // in place of X and Y; may be nil
	Personal []byte       // the node's personal tensors, which Train replaces; nil before the first

	Settings json.RawMessage         // the job's own; may be nil
	Reports  bool                    // whether the trainer's own metrics are wanted
	Trained  []trainermetrics.Metric // those of the last Train

	program *Program
	caller  Caller
	model   model.Model // without parameters
	file    *os.File
	header  []byte
	texts   []textColumn
}

// Open writes an external model into a file. The session does not keep the model's parameters.
func (p *Program) Open(m *model.Model, who Caller) (_ *Session, err error) {
	s := &Session{program: p, caller: who, model: *m}
	s.model.Params = nil
	s.SetSchema(m.Schema)
	s.file, s.header, err = p.write(m)
	return s, err
}

// chunkBytes returns how much of a part one write takes. Linux caches a write in folios that are as
// large as it allows. The trainer maps huge ones whole. Of any other, ext4 goes through all blocks
// for each page that the trainer changes.
func chunkBytes(part int) int {
	if part >= memory.LargeBytes {
		return part
	}
	return 64 << 10
}

func (p *Program) write(m *model.Model) (f *os.File, header []byte, err error) {
	parts, err := m.ExternalFile()
	if err != nil {
		return nil, nil, err
	}
	path, err := p.newPath(".safetensors")
	if err != nil {
		return nil, nil, err
	}
	if f, err = os.OpenFile(path, os.O_RDWR|os.O_CREATE|os.O_EXCL, 0o600); err != nil {
		return nil, nil, err
	}
	err = f.Chmod(0o666)
	for _, part := range parts {
		for piece := range slices.Chunk(part, chunkBytes(len(part))) {
			if err == nil {
				_, err = f.Write(piece)
			}
		}
	}
	if err != nil {
		remove(f)
		return nil, nil, fmt.Errorf("hand the model to the trainer: %w", err)
	}
	return f, parts[0], nil
}

// remove removes a file. One that stays goes with the program's directory.
func remove(f *os.File) { _, _ = f.Close(), os.Remove(f.Name()) }

// Close removes the model's file.
func (s *Session) Close() { remove(s.file) }

// Job is the job under which the node keeps its personal tensors.
func (s *Session) Job() string { return s.caller.Job }

// request returns a request about the model and so many rows.
func (s *Session) request(do string, rows int) *request {
	q := &request{Do: do, Caller: s.caller, Model: s.file.Name(), body: s.Personal,
		Settings: s.Settings, NodeSettings: s.program.nodeSettings(s.caller.Node)}
	n := s.model.Network
	if rows > 0 {
		q.Rows, q.Input, q.Outputs, q.Loss = rows, n.Spec().Input, n.Outputs(), n.Spec().Loss
		q.Texts = s.texts
	}
	return q
}

// Predict writes the outputs of each row of x.
func (s *Session) Predict(ctx context.Context, x, out []float32) error {
	if len(out) == 0 {
		return nil
	}
	q := s.request("predict", len(x)/s.model.Network.Inputs())
	q.maxReplyBytes = 4 * len(out)
	return s.program.do(ctx, s.caller, func(c *process) error {
		r, err := c.roundTrip(ctx, q, &stream{x: x, rows: q.Rows})
		if err != nil {
			return err
		}
		if copy(raw.Bytes(out), r.body) != q.maxReplyBytes {
			return fmt.Errorf("%d outputs for %d rows, want %d for each", len(r.body)/4, q.Rows, q.Outputs)
		}
		if !model.Finite(out) {
			return fmt.Errorf("an output: %w", model.ErrNaN)
		}
		return nil
	})
}

// Probe returns an error unless the trainer predicts synthetic rows. The model needs a schema.
func (s *Session) Probe(ctx context.Context) error {
	const rows = 2
	out := make([]float32, rows*s.model.Network.Outputs())
	return s.Predict(ctx, s.model.Statistics.Synthetic(rows, 1), out)
}

// Evaluate lets a trainer measure the model on data of its own.
func (s *Session) Evaluate(ctx context.Context) (e model.Evaluation, err error) {
	err = s.program.do(ctx, s.caller, func(c *process) error {
		r, err := c.roundTrip(ctx, s.request("evaluate", 0), nil)
		if err != nil {
			return err
		}
		if r.Correct < 0 || r.Correct > r.Examples || r.Examples > fedavg.MaxExamples || r.Loss < 0 {
			return fmt.Errorf("%d of %d examples are correct with a loss of %v, want at most %d and nothing below 0",
				r.Correct, r.Examples, r.Loss, fedavg.MaxExamples)
		}
		e = model.Reported(r.Examples, r.Correct, r.Loss)
		e.Reported = s.metricsOf(r, "", r.Examples)
		return nil
	})
	return e, err
}

// Loss implements fedavg.Trainer. A trainer with data of its own tells the loss that it evaluates.
func (s *Session) Loss(ctx context.Context) (float64, error) {
	if s.Source != nil {
		return s.sourceLoss(ctx)
	}
	if s.X == nil {
		e, err := s.Evaluate(ctx)
		return e.MeanLoss(), err
	}
	n := s.model.Network
	out := make([]float32, len(s.X)/n.Inputs()*n.Outputs())
	if err := s.Predict(ctx, s.X, out); err != nil {
		return 0, err
	}
	return n.LossOf(out, s.Y), nil
}

func (s *Session) sourceLoss(ctx context.Context) (mean float64, err error) {
	n := s.model.Network
	err = family.EachChunk(s.Source, n.Inputs(), family.ChunkRows(max(n.Inputs(), n.Outputs())),
		func(x, y []float32) error {
			out := make([]float32, len(y)*n.Outputs())
			err := s.Predict(ctx, x, out)
			mean += n.LossOf(out, y) * float64(len(y)) / float64(s.Source.Len())
			return err
		})
	return mean, err
}

// examples returns the rows to train on.
func (s *Session) examples(seed uint64) *stream {
	width := s.model.Network.Inputs()
	if s.Source != nil {
		return &stream{source: s.Source, width: width, rows: s.Source.Len(), seed: seed}
	}
	return &stream{x: s.X, y: s.Y, rows: len(s.X) / width, seed: seed}
}

// Train implements fedavg.Trainer. Afterwards the session holds the trained model.
func (s *Session) Train(
	ctx context.Context, l fedavg.LocalConfig, take func(at int, params []float32),
) (steps, examples int, err error) {
	q := s.request("train", s.examples(l.Seed).rows)
	q.Seed, q.Epochs, q.Batch = uint32(l.Seed), l.Epochs, cmp.Or(l.Batch, q.Rows, math.MaxInt32)
	q.Rate, q.Mu, q.maxReplyBytes = l.Rate, l.Mu, maxPersonal
	if l.Shift != nil {
		shift := s.model
		shift.Params = l.Shift
		f, _, err := s.program.write(&shift)
		if err != nil {
			return 0, 0, err
		}
		defer remove(f)
		q.Shift = f.Name()
	}
	before, err := s.digests()
	if err != nil {
		return 0, 0, err
	}
	err = s.program.do(ctx, s.caller, func(c *process) error {
		r, err := c.roundTrip(ctx, q, s.examples(l.Seed))
		if err != nil {
			return err
		}
		examples = cmp.Or(r.Examples, q.Rows)
		steps = cmp.Or(r.Steps, q.Epochs*((examples-1)/q.Batch+1))
		switch {
		case examples < 1 || steps < 1:
			return errors.New("it did not say on how many examples it trained")
		case (l.Mu > 0 || l.Shift != nil) && !r.Corrected:
			return errors.New("it did not apply the strategy's correction of gradients; see docs/how-to/trainer.md")
		case len(r.body) > 0 && s.program.RejectState != nil:
			return s.program.RejectState
		}
		if err := s.checkUntied(before); err != nil {
			return err
		}
		s.Personal, s.Trained = r.body, s.metricsOf(r, trainermetrics.TrainingPrefix, examples)
		if s.program.Trained != nil {
			s.program.Trained(s.caller, s.Trained)
		}
		return s.readTrained(take)
	})
	return steps, examples, err
}

// readTrained reads the parameters in parts. It maps nothing, so a trainer that shortens the file
// cannot end this process.
func (s *Session) readTrained(take func(at int, params []float32)) error {
	header := make([]byte, len(s.header))
	ours, _ := s.file.Stat()
	named, _ := os.Stat(s.file.Name())
	if _, err := s.file.ReadAt(header, 0); err != nil || !bytes.Equal(header, s.header) ||
		!os.SameFile(ours, named) {
		return errors.New("it replaced the model's file or its header; want the same names and shapes, changed in place")
	}
	size := s.model.Network.Size()
	buffer := make([]float32, min(size, 1<<16))
	for at := 0; at < size; at += len(buffer) {
		part := buffer[:min(len(buffer), size-at)]
		if _, err := s.file.ReadAt(raw.Bytes(part), int64(len(header))+4*int64(at)); err != nil {
			return fmt.Errorf("read the trained model: %w", err)
		}
		if err := s.model.External.CheckFinite(at, part); err != nil {
			return &model.DivergedError{Where: err.Error()}
		}
		take(at, part)
	}
	return nil
}
