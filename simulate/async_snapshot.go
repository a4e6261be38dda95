package simulate

import (
	"container/heap"
	"errors"
	"slices"

	"choir.example/simulate/federation"
)

// asyncState is the part of a snapshot that is specific to asynchronous runs: the virtual clock,
// the nodes that are training, and the models that they started from. It omits updates that have
// been computed but have not arrived yet, because a resumed run recomputes them bit for bit.
type asyncState struct {
	Clock     float64         `json:"clock"`
	Started   uint64          `json:"begun"`
	LastStart float64         `json:"lastly"`
	Tasks     []asyncTaskJSON `json:"flights"`
	Models    []int           `json:"models"` // versions of the running tasks' starting models

	models [][]float32 // parameters of each model version listed in Models
}

// asyncTaskJSON is the JSON form of an asyncTask.
type asyncTaskJSON struct {
	Node    int         `json:"node"`
	Number  uint64      `json:"number"`
	Epochs  int         `json:"epochs,omitempty"`
	Outcome nodeOutcome `json:"fate,omitempty"`
	WakeUp  bool        `json:"wake,omitempty"`
	Model   int         `json:"model"` // model version
	Arrives float64     `json:"arrives"`
}

// snapshot returns the engine's state. It must be called just after the global model was updated,
// when no updates are buffered. The result shares the models' parameters with the engine.
func (a *asyncEngine) snapshot() *asyncState {
	s := &asyncState{Clock: a.clock, Started: a.started, LastStart: a.lastStart}
	for _, f := range a.running {
		s.Tasks = append(s.Tasks,
			asyncTaskJSON{f.node, f.number, f.epochs, f.outcome, f.wakeUp, f.version, f.arrivalTime})
		if !f.wakeUp && !slices.Contains(s.Models, f.version) {
			s.Models, s.models = append(s.Models, f.version), append(s.models, f.model)
		}
	}
	return s
}

// restore resumes the engine from a snapshot.
func (a *asyncEngine) restore(s *Snapshot) error {
	if s.async == nil {
		return errors.New("the snapshot has no state for an asynchronous run; it was written by " +
			"another version of choir")
	}
	a.clock, a.started, a.lastStart = s.async.Clock, s.async.Started, s.async.LastStart
	a.version, a.global = s.Round, s.global
	for _, l := range s.async.Tasks {
		f := &asyncTask{number: l.Number, outcome: l.Outcome, wakeUp: l.WakeUp, version: l.Model,
			arrivalTime: l.Arrives}
		if !l.WakeUp {
			model := slices.Index(s.async.Models, l.Model)
			if model < 0 || l.Model > s.Round || l.Node < 0 || l.Node >= len(a.busy) || a.busy[l.Node] ||
				l.Epochs < 0 || l.Outcome < outcomeOnTime || l.Outcome > outcomeLate {
				return errSnapshotMismatch
			}
			f.participant = participant{name: federation.NodeName(l.Node), node: l.Node, epochs: l.Epochs}
			f.model, a.busy[l.Node] = s.async.models[model], true
		}
		heap.Push(&a.running, f)
	}
	return nil
}
