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
	"choir.example/internal/tiles"
)

// Snapshot is the state of a run after one of its rounds. To resume the run, pass the snapshot as
// RunConfig.Start. The resumed run ends with the same model as an uninterrupted run, provided that
// the custom components (Experiment.Own) are unchanged. A snapshot is rejected if the input files
// no longer match Result.Inputs. With the Math fidelity, the resumed experiment may have another
// number of rounds, unless its noise or its trainer depends on that number.
//
// If the run uses real coordinators and nodes (fidelity: system), a snapshot contains only the
// result. The coordinators and nodes store the remaining state in RunConfig.Dir.
type Snapshot struct {
	Round  int
	Result Result // result of the rounds so far

	identity string    // hash of the experiment and its seed
	planned  *int      // Experiment.Rounds; nil in snapshots from older versions
	tails    bool      // see trial.tails
	series   bool      // whether the run reads arrays as time series; see dataToLoad
	newest   bool      // see dataset.Dataset.TestsNewest
	global   []float32 // parameters of the global model at the end of the round
	// state that the strategy keeps on the coordinators between rounds
	state [][]float32
	steps []int32 // step sizes of the adaptive quantisation grid
	tiles []byte  // the next round's encoded tile plan, or nil
	wraps int     // see syncEngine.wraps
	// clientStates holds the state that the strategy keeps on each node, by node index. Nodes
	// without such state have no entry.
	clientStates map[int][][]float32
	async        *asyncState     // nil unless the strategy is asynchronous
	bestRound    *bestRoundState // nil unless the run uses per-round validation

	shadow    []float32 // approximation of the global model that nodes train from; may be nil
	diffSizes diffSizes

	// nodeStates holds the state that an external trainer keeps for each node. It is nil if the run
	// has no trainer, and in snapshots from older versions.
	nodeStates nodeStates
	scheduled  bool           // see trial.scheduled
	strategy   *strategyState // nil unless the strategy is external
}

// errTorn indicates that a snapshot is incomplete or was altered.
var errTorn = errors.New("the snapshot is incomplete or was altered")

// snapshotMagic is the prefix that identifies a snapshot file and its format version.
const snapshotMagic = "choir snapshot 1\n"

// snapshotHeader is the JSON header of a snapshot. It is followed by the vectors in little-endian
// order, the trainer's node states, and the SHA-256 digest of all preceding bytes.
type snapshotHeader struct {
	Round      int    `json:"round"`
	Identity   string `json:"identity"`
	Planned    *int   `json:"planned_rounds,omitempty"`
	Tails      bool   `json:"tails,omitempty"`
	Series     bool   `json:"time_series,omitempty"`
	Newest     bool   `json:"tests_newest,omitempty"`
	Result     Result `json:"result"`
	Parameters int    `json:"parameters"` // length of each vector in the snapshot
	State      int    `json:"state"`      // number of server state vectors
	Memory     int    `json:"memory"`     // number of client state vectors per node
	// sorted indices of the nodes that have client state
	Nodes    []int           `json:"nodes"`
	Steps    []int32         `json:"steps,omitempty"`
	Tiles    []byte          `json:"tiles,omitempty"`
	Wraps    int             `json:"wraps,omitempty"`
	Async    *asyncState     `json:"aloft,omitempty"`
	Compared *bestRoundState `json:"compared,omitempty"`

	// Shadows is 1 if the snapshot's last vector is Snapshot.shadow, and 0 otherwise. That vector
	// is the approximation of the global model that nodes train from.
	Shadows     int       `json:"shadows,omitempty"`
	Differences diffSizes `json:"differences,omitempty"`

	// StateSizes holds the size in bytes of each node's trainer state, by node index.
	StateSizes map[int]int `json:"trainer_states,omitzero"`
	Scheduled  bool        `json:"scheduled,omitempty"`
	// Strategy describes an external strategy's state, which follows the trainer states.
	Strategy *strategyState `json:"strategy,omitempty"`
}

// WriteTo writes the snapshot to w in the format that ReadSnapshot reads.
func (s *Snapshot) WriteTo(w io.Writer) (int64, error) {
	h := snapshotHeader{
		Round: s.Round, Identity: s.identity, Result: s.Result, Parameters: len(s.global),
		State: len(s.state), Nodes: slices.Sorted(maps.Keys(s.clientStates)), Async: s.async,
		Compared: s.bestRound, Steps: s.steps, Differences: s.diffSizes, Planned: s.planned,
		Tails: s.tails, Series: s.series, Newest: s.newest, Scheduled: s.scheduled,
		Tiles: s.tiles, Wraps: s.wraps,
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
	if s.strategy != nil {
		h.Strategy, states = s.strategy, append(states, s.strategy.program)
	}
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

// ReadSnapshot reads the output of WriteTo. It returns errTorn for any other content.
func ReadSnapshot(r io.Reader) (*Snapshot, error) {
	b, err := io.ReadAll(r)
	if err != nil {
		return nil, fmt.Errorf("read snapshot: %w", err)
	}
	body, ok := bytes.CutPrefix(b, []byte(snapshotMagic))
	if !ok || len(body) < 4+sha256.Size {
		return nil, errTorn
	}
	body = body[:len(body)-sha256.Size]
	if sum := sha256.Sum256(b[:len(b)-sha256.Size]); !bytes.Equal(sum[:], b[len(b)-sha256.Size:]) {
		return nil, errTorn
	}
	size := int64(binary.LittleEndian.Uint32(body))
	if body = body[4:]; size > int64(len(body)) {
		return nil, errTorn
	}
	var h snapshotHeader
	if err := json.Unmarshal(body[:size], &h); err != nil {
		return nil, fmt.Errorf("read snapshot: %w", err)
	}
	return h.snapshot(body[size:])
}

// snapshot reads the vectors that the header describes.
func (h *snapshotHeader) snapshot(b []byte) (*Snapshot, error) {
	b, err := h.Strategy.cutFrom(b)
	if err != nil {
		return nil, err
	}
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
		// The run uses real coordinators and nodes (fidelity: system). They store the model and all
		// other state themselves, so the snapshot contains no vectors.
		return &Snapshot{Round: h.Round, Result: h.Result, identity: h.Identity, bestRound: h.Compared,
			diffSizes: h.Differences, tails: h.Tails, series: h.Series, newest: h.Newest}, nil
	case n < 1 || len(b)%4 != 0 || held%n != 0 || h.State < 0 || h.State > held || h.Memory < 0:
		return nil, errTorn
	// Reject a header that lists more node state than the body can hold. The check divides, because
	// len(h.Nodes)*h.Memory could overflow.
	case h.Memory > 0 && len(h.Nodes) > held/h.Memory:
		return nil, errTorn
	case h.Shadows < 0 || h.Shadows > 1 || 1+h.State+h.Memory*len(h.Nodes)+models+h.Shadows != held/n:
		return nil, errTorn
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
		nodeStates: states, strategy: h.Strategy, planned: h.Planned, tails: h.Tails,
		scheduled: h.Scheduled, series: h.Series, newest: h.Newest, tiles: h.Tiles, wraps: h.Wraps}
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

// identity returns a hash of the experiment and seed, which identifies the run. If an input file
// has a digest, its path is left out of the hash. recordInputs checks the digests separately.
func (t *trial) identity() (string, error) { return t.identityWith(t.exp.Rounds, t.result.Inputs) }

// identityWith returns the identity that the run would have with the given rounds and inputs.
func (t *trial) identityWith(rounds int, inputs map[string]string) (_ string, err error) {
	x := *t.exp
	x.Rounds = rounds
	// Exclude the `personalise` setting from the hash, because it does not affect any training
	// round.
	x.Personalise = nil
	// The model's shape implies the task, and runs that started without the key may now need it.
	x.Data.Task = ""
	var settings any = &x
	if inputs != nil {
		if settings, err = filedigest.Settings(&x, inputs, filedigest.Unnamed); err != nil {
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

// resumedRound returns the round after which the run resumes, or 0 for a new run.
func (t *trial) resumedRound() int {
	if t.cfg.Start == nil {
		return 0
	}
	return t.cfg.Start.Round
}

// restore loads the results from the snapshot, if there is one.
func (t *trial) restore() error {
	s := t.cfg.Start
	if s == nil {
		return nil
	}
	if err := t.checkSnapshot(s); err != nil {
		return err
	}
	if s.bestRound != nil {
		t.validator.bestRoundState = *s.bestRound
	}
	t.diffSizes = maps.Clone(s.diffSizes)
	now := *t.result
	*t.result = s.Result
	t.result.Report, t.lastModel = now.Report, s.global
	if s.Round < t.rounds {
		t.result.Metrics = nil // they describe the last round of a shorter run
	}
	if !maps.Equal(now.Inputs, s.Result.Inputs) { // recordInputs has accepted changed code
		t.result.Inputs, t.result.Notes, t.result.CodeChanged = now.Inputs, now.Notes, true
	}
	return nil
}

// errSnapshotMismatch indicates that a snapshot is inconsistent with its experiment.
var errSnapshotMismatch = errors.New("the snapshot does not match its experiment; it was written " +
	"by another version of choir")

// restore resumes the engine from a snapshot.
func (e *syncEngine) restore(s *Snapshot) error {
	if err := e.trial.restore(); err != nil {
		return err
	}
	if len(s.global) != len(e.global) || len(s.state) != len(e.state) ||
		e.trial.algorithm.CheckSteps(s.steps) != nil {
		return errSnapshotMismatch
	}
	if s.tiles != nil {
		plan, err := tiles.DecodePlan(s.tiles)
		if err != nil || e.trial.algorithm.CheckPlan(plan, uint64(s.Round)) != nil {
			return errSnapshotMismatch
		}
		e.tiles = plan
	}
	e.wraps = max(s.wraps, 0)
	e.global, e.state, e.clientStates.byNode, e.steps = s.global, s.state, s.clientStates, s.steps
	e.shadow, e.strategy = s.shadow, s.strategy
	e.trial.trainers.restore(s.nodeStates)
	return nil
}

// saveSnapshot saves the engine's state after a round. For an asynchronous strategy, the last
// argument holds the additional state of the run. It is nil for other strategies.
func (e *syncEngine) saveSnapshot(round int, underWay *asyncState) error {
	var plan []byte
	if e.tiles != nil {
		plan = e.tiles.Encode()
	}
	return e.trial.saveSnapshot(&Snapshot{Round: round, global: e.global, state: e.state,
		tiles: plan, wraps: e.wraps,
		clientStates: e.clientStates.byNode, steps: e.steps, async: underWay, shadow: e.shadow,
		nodeStates: e.trial.trainers.snapshot(), strategy: e.strategy})
}

// saveSnapshot adds the run's identity and its results so far to a snapshot, and passes the
// snapshot to RunConfig.Keep and RunConfig.KeepLast, if they are due.
func (t *trial) saveSnapshot(s *Snapshot) (err error) {
	if t.cfg.Keep == nil || s.Round == t.rounds && !t.endsWith(s) {
		return nil
	}
	if s.identity, err = t.identity(); err != nil {
		return err
	}
	s.diffSizes, s.planned, s.tails = t.diffSizes, new(t.exp.Rounds), t.tails
	s.scheduled = t.scheduled()
	s.series = t.data.Steps > 0
	s.newest = t.data.TestsNewest
	s.Result = *t.timedResult()
	if t.validator != nil {
		s.bestRound = new(t.validator.bestRoundState)
	}
	if s.Round < t.rounds {
		err = t.cfg.Keep(s)
	}
	if err == nil {
		err = t.keepLast(s)
	}
	if err != nil {
		return fmt.Errorf("save snapshot of round %d: %w", s.Round, err)
	}
	return nil
}
