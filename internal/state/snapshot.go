package state

import (
	"bytes"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"regexp"
	"slices"

	"choir.example/internal/protocol"
	"choir.example/internal/protocol/device"
	"choir.example/privacy/dp"
)

// snapshotHeader is the first line of a snapshot. It holds the format version and the digest of the
// JSON that follows.
const snapshotHeader = "choir state 1 %x\n"

// Encode returns the state as JSON with sorted keys, preceded by a line with its digest. Equal
// states have identical encodings on all replicas.
func (s *State) Encode() ([]byte, error) {
	body, err := json.Marshal(s)
	if err != nil {
		return nil, fmt.Errorf("encode state: %w", err)
	}
	return append(encodeHeader(body), body...), nil
}

func encodeHeader(body []byte) []byte {
	return fmt.Appendf(nil, snapshotHeader, sha256.Sum256(body))
}

// formatPattern extracts the format version from the first line of a snapshot.
var formatPattern = regexp.MustCompile(`^choir state ([0-9]{1,9}) `)

// Decode decodes the output of [State.Encode] and recomputes the audit log's root hash. It returns
// an error if the data is damaged or the state is inconsistent.
//
// The error wraps ErrNewer if a newer version of choir appears to have written the snapshot: it has
// another format version, unknown fields or an unsupported protocol version.
func Decode(b []byte) (*State, error) {
	line, body, _ := bytes.Cut(b, []byte("\n"))
	if m := formatPattern.FindSubmatch(line); m != nil && string(m[1]) != "1" {
		return nil, fmt.Errorf("decode state: the format version is %s; expected 1: %w", m[1], ErrNewer)
	}
	if !bytes.Equal(append(line, '\n'), encodeHeader(body)) {
		return nil, errors.New("decode state: the snapshot is damaged")
	}
	d := json.NewDecoder(bytes.NewReader(body))
	d.DisallowUnknownFields()
	s := &State{}
	if err := d.Decode(s); err != nil {
		if hasNewKeys(body, &State{}) {
			err = fmt.Errorf("%w: %w", err, ErrNewer)
		}
		return nil, fmt.Errorf("decode state: %w", err)
	}
	if s.Protocol > protocol.Current {
		return nil, fmt.Errorf("decode state: the snapshot uses protocol version %d, but this version "+
			"of choir supports only up to %d: %w",
			s.Protocol, protocol.Current, ErrNewer)
	}
	if _, err := d.Token(); !errors.Is(err, io.EOF) {
		return nil, errors.New("decode state: unexpected data after the state")
	}
	if err := s.check(); err != nil {
		return nil, fmt.Errorf("decode state: %w", err)
	}
	return s, nil
}

// check verifies the invariants that Apply relies on. It also recomputes the data that snapshots
// omit: the ledger's running sums and the parsed job specifications.
func (s *State) check() error {
	if s.Tokens == nil || s.Nodes == nil || s.Jobs == nil || s.Releases == nil {
		return errors.New("the snapshot is incomplete: its Tokens, Nodes, Jobs or Releases field " +
			"is missing")
	}
	for i, c := range s.Coordinators {
		if i > 0 && s.Coordinators[i-1].Name >= c.Name {
			return fmt.Errorf("the coordinators are not sorted by name, or %s is listed twice", c.Name)
		}
		if len(c.Chain) == 0 {
			return fmt.Errorf("coordinator %s has no certificate", c.Name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(s.Jobs)) {
		if err := s.checkJob(name, s.Jobs[name]); err != nil {
			return fmt.Errorf("job %s: %w", name, err)
		}
	}
	if err := s.checkOrders(); err != nil {
		return err
	}
	for model, rs := range s.Releases {
		for i, r := range rs {
			follows := i == 0 || r.Version > rs[i-1].Version
			if r.Model != model || !follows || len(s.Restored.Numbers) == 0 && r.Version != uint64(i)+1 {
				return fmt.Errorf("release %d of model %s has an unexpected version number or model name",
					i+1, model)
			}
		}
	}
	var err error
	s.Ledger, err = s.Ledger.Open(dp.Day(min(s.Day, math.MaxInt32)))
	return err
}

func (s *State) checkJob(name string, j *Job) error {
	if j == nil || j.Name != name {
		return errors.New("the job is missing or stored under another name")
	}
	spec, err := j.JobSpec()
	if err != nil {
		return err
	}
	j.parsed = parseSpec(spec)
	if j.Update != nil {
		if _, err := (&Job{Name: name, Spec: j.Update.Spec}).JobSpec(); err != nil {
			return fmt.Errorf("pending update: %w", err)
		}
	}
	if j.Stopping && j.Active() == nil {
		return errors.New("the job is marked as stopping, but has no open round")
	}
	if j.Dropped < 0 || j.Dropped > 0 && len(j.Rounds) == 0 {
		return fmt.Errorf("inconsistent numbers of rounds: %d dropped and %d kept",
			j.Dropped, len(j.Rounds))
	}
	for i, r := range j.Rounds {
		if r == nil || !r.Over() && i < len(j.Rounds)-1 || r.Accepted == nil && i == len(j.Rounds)-1 {
			return fmt.Errorf("the round at index %d is invalid; every round must be present, only the "+
				"last may be open, and the last must have its details", i)
		}
		if err := s.checkRound(r); err != nil {
			return fmt.Errorf("round %d attempt %d: %w", r.Number, r.Attempt, err)
		}
	}
	invalid := func(r *runRecord) bool { return r == nil || r.From < 0 || r.From > j.Attempts() }
	if j.History != nil && len(j.History) == 0 || slices.ContainsFunc(j.History, invalid) {
		return errors.New("the history of runs does not match the job's rounds")
	}
	return j.checkFixedSets()
}

func (s *State) checkRound(r *Round) error {
	if r.Accepted == nil {
		// This is an old round whose node lists were removed to save space, so there is nothing to
		// check.
		return nil
	}
	// A device may have expired since the round took it.
	enrolled := func(name string) bool { _, ok := s.Nodes[name]; return ok || device.IsName(name) }
	strangers := slices.ContainsFunc(r.Cohort, func(name string) bool { return !enrolled(name) })
	if strangers || !slices.IsSorted(r.Cohort) || r.Incidents == nil {
		return errors.New("the cohort is not a sorted list of enrolled nodes")
	}
	leftOut := uint32(0)
	t := r.Masks.Totals()
	if r.Phase == PhaseClosed {
		leftOut = t.Survivors - t.Counted
	}
	if int(r.Count+leftOut) != len(r.Accepted) {
		return fmt.Errorf("the round's count is %d, but it has %d accepted updates",
			r.Count, len(r.Accepted))
	}
	for name := range r.Accepted {
		if !r.Invites(name) {
			return fmt.Errorf("the round has an update from node %s, which is not in its cohort", name)
		}
	}
	if n := len(r.Estimates); n > 0 && n != len(r.Evaluation) {
		return fmt.Errorf("the round has %d estimates for %d evaluations", n, len(r.Evaluation))
	}
	if want := r.evaluatedModels(); r.Phase == PhaseClosed && len(r.Evaluation) != want {
		return fmt.Errorf("the round has %d evaluations; expected %d", len(r.Evaluation), want)
	}
	return r.checkGroups()
}
