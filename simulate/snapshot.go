package simulate

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"slices"

	"choir.example/internal/data/filedigest"
)

// Snapshot is the state of a run after one of its rounds. A run that is resumed from it through
// RunConfig.Start ends with the same model as one without a break, if the experiment's own parts
// are the same. It is refused if its Result.Inputs have changed.
//
// In fidelity system a snapshot has only the result; the rest is with coordinators and nodes in
// RunConfig.Dir.
type Snapshot struct {
	Round  int
	Result Result // of the rounds so far

	identity     string              // of the experiment and its seed
	global       []float32           // model after Round
	state        [][]float32         // server state
	steps        []int32             // of the adaptive codec
	clientStates map[int][][]float32 // of the nodes that have one, by index
	async        *asyncState         // nil unless the strategy is asynchronous
	bestRound    *bestRoundState     // nil unless the run compares its rounds

	shadow    []float32 // nil unless nodes train from a shadow of the model
	diffSizes diffSizes

	nodeStates nodeStates // nil without a trainer, and in snapshots of earlier versions
}

// ErrTorn means that a snapshot is incomplete or was altered.
var ErrTorn = errors.New("the snapshot is incomplete or was altered")

// snapshotMagic starts a snapshot and names its format.
const snapshotMagic = "choir snapshot 1\n"

// snapshotHeader is the JSON part of a snapshot. The vectors follow in little-endian order, then
// a trainer's states, then the SHA-256 of everything before.
type snapshotHeader struct {
	Round      int             `json:"round"`
	Identity   string          `json:"identity"`
	Result     Result          `json:"result"`
	Parameters int             `json:"parameters"` // length of each vector
	State      int             `json:"state"`      // number of server vectors
	Memory     int             `json:"memory"`     // number of vectors for each node
	Nodes      []int           `json:"nodes"`      // nodes that have a memory, in order
	Steps      []int32         `json:"steps,omitempty"`
	Async      *asyncState     `json:"aloft,omitempty"`
	Compared   *bestRoundState `json:"compared,omitempty"`

	Shadows     int       `json:"shadows,omitempty"` // 1 if a shadow follows the other vectors
	Differences diffSizes `json:"differences,omitempty"`

	StateSizes map[int]int `json:"trainer_states,omitzero"` // in bytes, by node; see nodeStates
}

// WriteTo writes the snapshot.
func (s *Snapshot) WriteTo(w io.Writer) (int64, error) {
	h := snapshotHeader{
		Round: s.Round, Identity: s.identity, Result: s.Result, Parameters: len(s.global),
		State: len(s.state), Nodes: slices.Sorted(maps.Keys(s.clientStates)), Async: s.async,
		Compared: s.bestRound, Steps: s.steps, Differences: s.diffSizes,
	}
	vectors := append([][]float32{s.global}, s.state...)
	for _, node := range h.Nodes {
		h.Memory = len(s.clientStates[node])
		vectors = append(vectors, s.clientStates[node]...)
	}
	if s.async != nil {
		vectors = append(vectors, s.async.models...)
	}
	if s.shadow != nil {
		h.Shadows, vectors = 1, append(vectors, s.shadow)
	}
	var states [][]byte
	h.StateSizes, states = s.nodeStates.encode()
	head, err := json.Marshal(h)
	if err != nil {
		return 0, fmt.Errorf("write snapshot: %w", err)
	}
	sum := sha256.New()
	both, written := io.MultiWriter(w, sum), int64(0)
	put := func(w io.Writer, b []byte) {
		if err == nil {
			_, err = w.Write(b)
			written += int64(len(b))
		}
	}
	put(both, []byte(snapshotMagic))
	put(both, binary.LittleEndian.AppendUint32(nil, uint32(len(head))))
	put(both, head)
	var buf []byte
	for _, v := range vectors {
		buf = buf[:0]
		for _, x := range v {
			buf = binary.LittleEndian.AppendUint32(buf, math.Float32bits(x))
		}
		put(both, buf)
	}
	for _, state := range states {
		put(both, state)
	}
	put(w, sum.Sum(nil))
	if err != nil {
		return written, fmt.Errorf("write snapshot: %w", err)
	}
	return written, nil
}

// ReadSnapshot reads what WriteTo wrote. It returns ErrTorn for anything else.
func ReadSnapshot(r io.Reader) (*Snapshot, error) {
	b, err := io.ReadAll(r)
	if err != nil {
		return nil, fmt.Errorf("read snapshot: %w", err)
	}
	body, ok := bytes.CutPrefix(b, []byte(snapshotMagic))
	if !ok || len(body) < 4+sha256.Size {
		return nil, ErrTorn
	}
	body = body[:len(body)-sha256.Size]
	if sum := sha256.Sum256(b[:len(b)-sha256.Size]); !bytes.Equal(sum[:], b[len(b)-sha256.Size:]) {
		return nil, ErrTorn
	}
	size := int64(binary.LittleEndian.Uint32(body))
	if body = body[4:]; size > int64(len(body)) {
		return nil, ErrTorn
	}
	var h snapshotHeader
	if err := json.Unmarshal(body[:size], &h); err != nil {
		return nil, fmt.Errorf("read snapshot: %w", err)
	}
	return h.snapshot(body[size:])
}

// snapshot reads the vectors that the header describes.
func (h *snapshotHeader) snapshot(b []byte) (*Snapshot, error) {
	b, states, err := splitStates(b, h.StateSizes)
	if err != nil {
		return nil, err
	}
	n, held, models := h.Parameters, len(b)/4, 0
	if h.Async != nil {
		models = len(h.Async.Models)
	}
	switch {
	case n == 0 && len(b) == 0 && h.State == 0 && len(h.Nodes) == 0 && h.Async == nil:
		// fidelity system
		return &Snapshot{Round: h.Round, Result: h.Result, identity: h.Identity, bestRound: h.Compared,
			diffSizes: h.Differences}, nil
	case n < 1 || len(b)%4 != 0 || held%n != 0 || h.State < 0 || h.State > held || h.Memory < 0:
		return nil, ErrTorn
	case h.Memory > 0 && len(h.Nodes) > held/h.Memory: // the product could overflow
		return nil, ErrTorn
	case h.Shadows < 0 || h.Shadows > 1 || 1+h.State+h.Memory*len(h.Nodes)+models+h.Shadows != held/n:
		return nil, ErrTorn
	}
	take := func(count int) [][]float32 {
		vs := make([][]float32, count)
		for i := range vs {
			vs[i] = make([]float32, n)
			for k := range vs[i] {
				vs[i][k] = math.Float32frombits(binary.LittleEndian.Uint32(b[4*k:]))
			}
			b = b[4*n:]
		}
		return vs
	}
	s := &Snapshot{Round: h.Round, Result: h.Result, identity: h.Identity, bestRound: h.Compared,
		clientStates: map[int][][]float32{}, steps: h.Steps, diffSizes: h.Differences,
		nodeStates: states}
	s.global, s.state = take(1)[0], take(h.State)
	for _, node := range h.Nodes {
		s.clientStates[node] = take(h.Memory)
	}
	if s.async = h.Async; s.async != nil {
		s.async.models = take(models)
	}
	if h.Shadows > 0 {
		s.shadow = take(1)[0]
	}
	return s, nil
}

// identity identifies the run by its experiment and seed. Where inputs have digests, which
// recordInputs compares, their paths do not count.
func (t *trial) identity() (_ string, err error) {
	x := *t.exp
	x.Personalise = nil // it changes no round
	var settings any = &x
	if t.result.Inputs != nil {
		if settings, err = filedigest.Settings(&x, t.result.Inputs, filedigest.Unnamed); err != nil {
			return "", err
		}
	}
	b, err := json.Marshal(struct {
		Experiment any
		Seed       uint64
	}{settings, t.cfg.Seed})
	if err != nil {
		return "", err
	}
	sum := sha256.Sum256(b)
	return hex.EncodeToString(sum[:]), nil
}

// resumedRound is the round after which the run resumes, or 0.
func (t *trial) resumedRound() int {
	if t.cfg.Start == nil {
		return 0
	}
	return t.cfg.Start.Round
}

// restore takes over the results from the snapshot, if there is one.
func (t *trial) restore() error {
	s := t.cfg.Start
	if s == nil {
		return nil
	}
	identity, err := t.identity()
	switch {
	case err != nil:
		return err
	case identity != s.identity:
		return errors.New("the snapshot belongs to another experiment or seed")
	case s.Result.Fidelity != t.result.Fidelity:
		return fmt.Errorf("the snapshot has fidelity %s, want %s", s.Result.Fidelity, t.result.Fidelity)
	case s.Round < 1 || s.Round > t.rounds || (s.bestRound == nil) != (t.validator == nil):
		return errSnapshotMismatch
	}
	if s.bestRound != nil {
		t.validator.bestRoundState = *s.bestRound
	}
	t.diffSizes = maps.Clone(s.diffSizes)
	report := t.result.Report
	*t.result = s.Result
	t.result.Report = report
	return nil
}

// errSnapshotMismatch means that a snapshot contradicts its experiment.
var errSnapshotMismatch = errors.New("the snapshot does not match its experiment: another version of choir made it")

// restore continues from a snapshot.
func (e *syncEngine) restore(s *Snapshot) error {
	if err := e.trial.restore(); err != nil {
		return err
	}
	if len(s.global) != len(e.global) || len(s.state) != len(e.state) ||
		e.trial.algorithm.CheckSteps(s.steps) != nil {
		return errSnapshotMismatch
	}
	e.global, e.state, e.clientStates.byNode, e.steps = s.global, s.state, s.clientStates, s.steps
	e.shadow = s.shadow
	e.trial.trainers.restore(s.nodeStates)
	return nil
}

// saveSnapshot passes on a snapshot of the engine after a round. running is nil unless the strategy
// is asynchronous.
func (e *syncEngine) saveSnapshot(round int, underWay *asyncState) error {
	return e.trial.saveSnapshot(&Snapshot{Round: round, global: e.global, state: e.state,
		clientStates: e.clientStates.byNode, steps: e.steps, async: underWay, shadow: e.shadow,
		nodeStates: e.trial.trainers.snapshot()})
}

// saveSnapshot completes a snapshot and passes it to RunConfig.Keep, unless the round is the last.
func (t *trial) saveSnapshot(s *Snapshot) (err error) {
	if t.cfg.Keep == nil || s.Round == t.rounds {
		return nil
	}
	if s.identity, err = t.identity(); err != nil {
		return err
	}
	s.diffSizes = t.diffSizes
	s.Result = *t.timedResult()
	if t.validator != nil {
		s.bestRound = new(t.validator.bestRoundState)
	}
	if err := t.cfg.Keep(s); err != nil {
		return fmt.Errorf("save snapshot of round %d: %w", s.Round, err)
	}
	return nil
}
