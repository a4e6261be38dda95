package trainer

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"os"
	"sync"

	"choir.example/internal/encoding/raw"
	"choir.example/model"
)

// Strategy talks to a program that selects the clients of a simulation and aggregates their
// updates. proto/trainer.md describes the requests. Models and deltas are flat vectors of
// the parameters that clients train. Only Add is safe for concurrent use.
type Strategy struct {
	*Program
	// deltas holds the round's updates. With a file, a worker does not wait for the program.
	deltas *os.File

	mu    sync.Mutex     // guards added during calls to Add
	added []Contribution // in the order of their deltas
}

// Tensor describes the next part of a flat vector.
type Tensor struct {
	Name  string `json:"name"`
	Shape []int  `json:"shape"`
}

// Setup describes a run to a strategy.
type Setup struct {
	Settings map[string]any `json:"settings,omitempty"`
	Examples []int          `json:"examples"` // number of examples, by client
	Tensors  []Tensor       `json:"tensors"`  // layout of a built-in model
	External *model.Model   `json:"-"`        // initial model of trainers; replaces Tensors
	Source   string         `json:"source"`   // absolute path of the file that External came from
}

// Candidates are the clients that a strategy can select for a round.
type Candidates struct {
	Available []int `json:"available"`
	Sampled   []int `json:"sampled"` // the default selection
}

// Selected is a client that a strategy selected. Its settings stay encoded, so that a trainer can
// tell 1.0 from 1.
type Selected struct {
	Client   int                        `json:"client"`
	Settings map[string]json.RawMessage `json:"settings"`
}

// Contribution describes one client's update.
type Contribution struct {
	Client  int            `json:"client"`
	Weight  int64          `json:"weight"`
	Metrics map[string]any `json:"metrics"`
}

// Report holds a strategy's metrics and warnings for one round.
type Report struct {
	Metrics  map[string]float64 `json:"metrics"`
	Warnings []string           `json:"warnings"`
}

// SetUp starts the program. It must precede all other requests.
func (s *Strategy) SetUp(ctx context.Context, setup Setup) error {
	path, err := s.newPath(".deltas")
	if err == nil {
		s.deltas, err = os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
	}
	if err != nil {
		return err
	}
	q := &request{Do: "setup", Args: setup}
	if setup.External != nil {
		f, err := s.writeModel(setup.External)
		if err != nil {
			return err
		}
		defer f.remove()
		q.Model = f.name
	}
	err = s.call(ctx, q, nil)
	if errors.Is(err, errExited) {
		return fmt.Errorf("the script ended before it called choir.serve_strategy: %w", err)
	}
	return err
}

// Start begins a new run, and overwrites params with the strategy's initial model.
func (s *Strategy) Start(ctx context.Context, seed uint64, params []float32) error {
	q := &request{Do: "start", Seed: uint32(seed), body: raw.Bytes(params)}
	return s.call(ctx, q, intoModel(params))
}

// Restore resumes a run from the result of Save.
func (s *Strategy) Restore(ctx context.Context, state []byte) error {
	return s.call(ctx, &request{Do: "restore", body: state}, nil)
}

// Save returns the state that the strategy keeps between rounds.
func (s *Strategy) Save(ctx context.Context) (state []byte, err error) {
	err = s.call(ctx, &request{Do: "save"}, func(body []byte) error {
		state = body
		return nil
	})
	return state, err
}

// Select begins a round with the given model, and returns the round's clients. If params is nil,
// the model is the last result of Aggregate.
func (s *Strategy) Select(
	ctx context.Context, round, seed uint64, params []float32, from Candidates,
) (selected []Selected, err error) {
	q := &request{Do: "select", Caller: Caller{Round: round}, Seed: uint32(seed), Args: from,
		body: raw.Bytes(params)}
	err = s.call(ctx, q, intoJSON(&selected))
	return selected, err
}

// Add stores one update of the current round. The order of the calls does not matter.
func (s *Strategy) Add(c Contribution, delta []float32) error {
	s.mu.Lock()
	offset := 4 * int64(len(s.added)) * int64(len(delta))
	s.added = append(s.added, c)
	s.mu.Unlock()
	if _, err := s.deltas.WriteAt(raw.Bytes(delta), offset); err != nil {
		return fmt.Errorf("store an update for the strategy: %w", err)
	}
	return nil
}

// Aggregate sends the stored updates, and writes the resulting model to next.
func (s *Strategy) Aggregate(ctx context.Context, next []float32) error {
	args := map[string]any{"updates": s.added, "deltas": s.deltas.Name()}
	s.added = nil
	return s.call(ctx, &request{Do: "aggregate", Args: args}, intoModel(next))
}

// Close terminates the program and removes its files.
func (s *Strategy) Close() error {
	if s.deltas != nil {
		_ = s.deltas.Close() // Program.Close removes the file
	}
	return s.Program.Close()
}

// Report ends a round.
func (s *Strategy) Report(ctx context.Context) (r Report, err error) {
	err = s.call(ctx, &request{Do: "report"}, intoJSON(&r))
	return r, err
}

// call sends a request, and passes the reply's body to decode, which may be nil.
func (s *Strategy) call(ctx context.Context, q *request, decode func([]byte) error) error {
	q.maxReplyBytes = math.MaxInt32
	err := s.do(ctx, Caller{}, nil, func(c *process) error {
		r, err := c.roundTrip(ctx, q, nil)
		if err != nil || decode == nil {
			return err
		}
		return decode(r.body)
	})
	var failure *Error
	if errors.As(err, &failure) {
		failure.role = "strategy"
	}
	return err
}

func intoJSON(v any) func([]byte) error {
	return func(body []byte) error { return json.Unmarshal(body, v) }
}

// intoModel does not report NaN as model.ErrDiverged, because a diverged run cannot be resumed.
func intoModel(params []float32) func([]byte) error {
	return func(body []byte) error {
		if len(body) != 4*len(params) {
			return fmt.Errorf("the process returned %d bytes; expected %d float32 parameters",
				len(body), len(params))
		}
		copy(raw.Bytes(params), body)
		if !model.Finite(params) {
			return errors.New("the process returned a model that contains NaN or infinity")
		}
		return nil
	}
}
