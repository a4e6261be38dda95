package trainer

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"sync"

	"choir.example/fedavg"
	"choir.example/internal/data/schemas"
	"choir.example/internal/encoding/raw"
	"choir.example/internal/job/family"
	"choir.example/internal/job/generation"
	"choir.example/internal/job/trainercode"
	"choir.example/internal/job/trainermetrics"
	"choir.example/model"
	"choir.example/model/task"
)

// Session gives a trainer access to one model through a shared file. It implements fedavg.Trainer.
// Of its methods, only Predict and Generate are safe for concurrent use.
type Session struct {
	X, Y   []float32    // rows to train on; nil if the trainer has its own data
	Source model.Source // if not nil, streams the training rows, and X and Y are ignored
	// Personal holds the model's tensors that stay on this node and are never sent to the
	// coordinators. It is nil at first. Each call to Session.Train replaces it.
	Personal []byte
	Erasable int // after Train: the number of bytes in Personal that follow the tensors

	// Code is the code that the trainer must have. If it is empty, any code will do.
	Code trainercode.Files

	Rounds uint64 // number of the run's last planned round; 0 outside a run
	// EvaluationSeed, unless it is 0, makes Evaluate independent of the trainer's earlier requests.
	EvaluationSeed uint32

	Settings json.RawMessage         // the job's trainer settings; may be nil
	Reports  bool                    // whether to collect the trainer's custom metrics
	Trained  []trainermetrics.Metric // metrics from the last call to Train
	Reported map[string]any          // the same metrics as the trainer sent them

	Exact ExactMetrics // exact metrics from the last call to Train or Evaluate

	program *Program
	caller  Caller
	model   model.Model // the model without its parameters
	file    *modelFile
	shared  *SharedModel // nil if the session has a file of its own
	trained bool         // whether Train has changed the session's model
	closed  sync.Once
	header  []byte
	texts   []textColumn

	personalBytes int // size of the model's personal tensors
}

// Open writes an external model to a file and returns a session for it. The session does not retain
// the model's parameters.
func (p *Program) Open(m *model.Model, who Caller) (_ *Session, err error) {
	s := &Session{program: p, caller: who, model: *m}
	s.model.Params = nil
	s.SetSchema(m.Schema)
	parts, err := m.ExternalFile()
	if err != nil {
		return s, err
	}
	s.header = parts[0]
	if s.personalBytes, err = tensorBytes(s.header, m.External.Personal); err != nil {
		return s, err
	}
	s.file, err = p.share(parts)
	return s, err
}

// PersonalBytes returns the size of an external model's personal tensors. In Session.Personal, the
// trainer's state follows them.
func PersonalBytes(m *model.Model) (int, error) {
	parts, err := m.ExternalFile()
	if err != nil {
		return 0, err
	}
	return tensorBytes(parts[0], m.External.Personal)
}

// tensorHead is an entry in the header of a model file.
type tensorHead struct {
	DType   string   `json:"dtype"`
	Offsets [2]int64 `json:"data_offsets"`
}

func (h tensorHead) size() int64 { return h.Offsets[1] - h.Offsets[0] }

func parseHeader(header []byte) (heads map[string]tensorHead, _ error) {
	if err := json.Unmarshal(header[8:], &heads); err != nil {
		return nil, fmt.Errorf("read the model's header: %w", err)
	}
	return heads, nil
}

func tensorBytes(header []byte, names []string) (size int, _ error) {
	if len(names) == 0 {
		return 0, nil
	}
	heads, err := parseHeader(header)
	for _, name := range names {
		size += int(heads[name].size())
	}
	return size, err
}

// Close ends the session. The model's file is removed, or cleared for the next session.
func (s *Session) Close() {
	if s.shared == nil {
		s.closed.Do(func() { s.program.recycle(s.file) })
	}
}

// Job returns the name of the session's job. The node uses this name to store the tensors that it
// keeps to itself (see Session.Personal).
func (s *Session) Job() string { return s.caller.Job }

// request builds a request for the session's model with the given number of rows.
func (s *Session) request(do string, rows int) *request {
	q := &request{Do: do, Caller: s.caller, body: s.Personal,
		Settings: s.Settings, NodeSettings: s.program.nodeSettings(s.caller.Node),
		Rounds: s.Rounds, Indices: s.program.indicesOf(s.caller.Node)}
	n := s.model.Network
	if rows > 0 {
		q.Rows, q.Input, q.Outputs, q.Loss = rows, n.Spec().Input, n.Outputs(), n.Spec().Loss
		q.Texts = s.texts
	}
	return q
}

// do sends a request for the session's model, and passes the reply to the callback. If the callback
// fails, the process is terminated.
func (s *Session) do(ctx context.Context, q *request, rows *stream, use func(*reply) error) error {
	return s.program.do(ctx, s.caller, s.Code, func(c *process) error {
		if err := s.attach(ctx, c, q); err != nil {
			return err
		}
		r, err := c.roundTrip(ctx, q, rows)
		if err != nil {
			return err
		}
		return use(r)
	})
}

// Predict writes the model's outputs for each row of x to out. If the label is a text, they are the
// trainer's loss sum and count.
func (s *Session) Predict(ctx context.Context, x, out []float32) error {
	if len(out) == 0 {
		return nil
	}
	q := s.request("predict", len(x)/s.model.Network.Inputs())
	q.maxReplyBytes = 4 * len(out)
	if s.HasTextLabel() {
		q.Do = "score"
	}
	return s.do(ctx, q, &stream{x: x, rows: q.Rows}, func(r *reply) error {
		if s.Reports {
			s.Exact.Warnings = append(s.Exact.Warnings, r.warnings()...)
		}
		if copy(raw.Bytes(out), r.body) != q.maxReplyBytes {
			return fmt.Errorf("the process returned %d outputs for %d rows; expected %d per row",
				len(r.body)/4, q.Rows, q.Outputs)
		}
		if !model.Finite(out) {
			return fmt.Errorf("invalid output: %w", model.ErrNaN)
		}
		if s.HasTextLabel() {
			return checkScores(out, q.Outputs)
		}
		return nil
	})
}

// Probe checks that the trainer can make predictions for synthetic rows. The model must have a
// schema.
func (s *Session) Probe(ctx context.Context) error {
	if s.HasTextLabel() { // a scorer may parse its labels, so it gets no synthetic ones
		_, err := s.Generate(ctx, s.model.Statistics.Synthetic(1, 1),
			generation.Options{MaxTokens: 1}, func(string) error { return nil })
		return err
	}
	const rows = 2
	out := make([]float32, rows*s.model.Network.Outputs())
	return s.Predict(ctx, s.model.Statistics.Synthetic(rows, 1), out)
}

// Evaluate has the trainer evaluate the model on the trainer's own data. The result omits a loss
// that nodes cannot report; see task.Reported. Experiments read s.Exact instead.
func (s *Session) Evaluate(ctx context.Context) (model.Evaluation, error) {
	q := s.request("evaluate", 0)
	q.Seed = s.EvaluationSeed
	return s.evaluate(ctx, q)
}

func (s *Session) evaluate(ctx context.Context, q *request) (e model.Evaluation, err error) {
	if len(q.Indices.Train) > 0 && len(q.Indices.Test) == 0 {
		return e, nil // a mean over no examples would fail in most evaluators
	}
	err = s.do(ctx, q, nil, func(r *reply) error {
		if r.Correct < 0 || r.Correct > r.Examples || r.Examples > fedavg.MaxExamples {
			return fmt.Errorf("the process reported an invalid evaluation (%d correct of %d examples); "+
				"expected 0 ≤ correct ≤ examples ≤ %d", r.Correct, r.Examples, fedavg.MaxExamples)
		}
		custom := s.metricsOf(r, "", r.Examples)
		s.Exact.setEvaluation(r)
		e = s.Exact.evaluation(r)
		e.Reported = custom
		return nil
	})
	return e, err
}

// Loss implements fedavg.Trainer. For a trainer with its own data, it returns the evaluator's loss.
func (s *Session) Loss(ctx context.Context) (_ float64, err error) {
	if s.Source != nil {
		return s.sourceLoss(ctx)
	}
	if s.X == nil {
		q := s.request("evaluate", 0)
		if q.Indices, err = q.Indices.forTrainingLoss(); err != nil {
			return 0, err
		}
		if _, err := s.evaluate(ctx, q); err != nil {
			return 0, err
		}
		if s.Exact.NoLoss || s.Exact.Loss < 0 {
			return 0, errors.New("the strategy weights nodes by their loss, so the trainer's evaluator " +
				"must return a non-negative loss")
		}
		return s.Exact.Loss, nil
	}
	n := s.model.Network
	out := make([]float32, len(s.X)/n.Inputs()*n.Outputs())
	if err := s.Predict(ctx, s.X, out); err != nil {
		return 0, err
	}
	return s.lossOf(out, s.Y), nil
}

// lossOf returns the mean loss of the rows with the given outputs and labels.
func (s *Session) lossOf(out, y []float32) float64 {
	if s.HasTextLabel() {
		return task.ByKind(schemas.Text).Measure(out, y).MeanLoss()
	}
	return s.model.Network.LossOf(out, y)
}

func (s *Session) sourceLoss(ctx context.Context) (mean float64, err error) {
	n := s.model.Network
	err = family.EachChunk(s.Source, n.Inputs(), family.ChunkRows(max(n.Inputs(), n.Outputs())),
		func(x, y []float32) error {
			out := make([]float32, len(y)*n.Outputs())
			err := s.Predict(ctx, x, out)
			mean += s.lossOf(out, y) * float64(len(y)) / float64(s.Source.Len())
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

// Train implements fedavg.Trainer. The trainer modifies the session's model file in place, so later
// requests in this session use the trained model.
func (s *Session) Train(
	ctx context.Context, l fedavg.LocalConfig, take func(at int, params []float32),
) (steps, examples int, err error) {
	q := s.request("train", s.examples(l.Seed).rows)
	return s.train(ctx, q, l, func(*reply, int) error {
		size := s.model.Network.Size()
		buffer := make([]float32, min(size, 1<<16))
		for at := 0; at < size; at += len(buffer) {
			part := buffer[:min(len(buffer), size-at)]
			if err := s.readTrained(at, part); err != nil {
				return err
			}
			take(at, part)
		}
		return nil
	})
}

// train completes and sends a training request. If the reply is valid, it calls the callback, which
// may read the trained parameters.
func (s *Session) train(
	ctx context.Context, q *request, l fedavg.LocalConfig, use func(r *reply, examples int) error,
) (steps, examples int, err error) {
	q.Seed, q.Epochs, q.Batch = uint32(l.Seed), l.Epochs, cmp.Or(l.Batch, q.Rows, math.MaxInt32)
	q.Rate, q.Mu, q.maxReplyBytes = l.Rate, l.Mu, maxPersonal
	if l.Steps > 0 {
		q.Epochs, q.LocalSteps = 1, l.Steps
	}
	if l.Shift != nil {
		shift := s.model
		shift.Params = l.Shift
		f, err := s.program.writeModel(&shift)
		if err != nil {
			return 0, 0, err
		}
		defer f.remove()
		q.Shift = f.name
	}
	before, err := s.digestsBefore()
	if err != nil {
		return 0, 0, err
	}
	err = s.do(ctx, q, s.examples(l.Seed), func(r *reply) error {
		examples = cmp.Or(r.Examples, q.Rows, len(q.Indices.Train))
		steps = cmp.Or(r.Steps, l.Steps, q.Epochs*((examples-1)/q.Batch+1))
		switch {
		case examples < 1 || steps < 1:
			return errors.New("the process did not report how many examples it trained on")
		case l.Steps > 0 && r.LocalSteps != l.Steps:
			return errors.New("the process does not support local.steps; update its choir.py, or use " +
				"local.epochs")
		case (l.Mu > 0 || l.Shift != nil) && !r.Corrected:
			return errors.New("the process did not apply the strategy's gradient correction; see " +
				"docs/reference/trainers.md#strategies")
		case len(r.body) > 0 && s.program.RejectState != nil:
			return s.program.RejectState
		}
		s.trained = true
		if err := s.checkUntied(before); err != nil {
			return err
		}
		if r.ReadRounds {
			s.program.readRounds.Store(true)
		}
		s.Erasable = max(len(r.body)-s.personalBytes, 0)
		s.Personal, s.Trained = r.body, s.metricsOf(r, trainermetrics.TrainingPrefix, examples)
		s.Reported, _ = r.Metrics.(map[string]any)
		if s.program.Trained != nil {
			s.program.Trained(s.caller, s.Exact)
		}
		if err := s.checkHeader(); err != nil {
			return err
		}
		return use(r, examples)
	})
	return steps, examples, err
}

// checkHeader returns an error unless the file still has its tensors in their places.
func (s *Session) checkHeader() error {
	header := make([]byte, len(s.header))
	if _, err := s.file.ReadAt(header, 0); err != nil || !bytes.Equal(header, s.header) ||
		s.file.isReplaced() {
		return errors.New("the process replaced the model file or changed its header; it must modify " +
			"the tensors in place and keep their names and shapes")
	}
	return nil
}

// readTrained reads the trained parameters that start at the given index.
func (s *Session) readTrained(at int, dst []float32) error {
	if _, err := s.file.ReadAt(raw.Bytes(dst), int64(len(s.header))+4*int64(at)); err != nil {
		return fmt.Errorf("read the trained model: %w", err)
	}
	if err := s.model.External.CheckFinite(at, dst); err != nil {
		return &model.DivergedError{Where: err.Error()}
	}
	return nil
}
