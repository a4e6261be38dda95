package simulate

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"

	"choir.example/simulate/federation"
)

// nodeStates maps each node's index to the state that its trainer keeps between rounds. Examples
// are personal tensors and a Flower client's state. The trainer defines the encoding. Values are
// replaced, never modified in place. When the experiment runs real nodes (fidelity: system), the
// nodes store this state themselves.
type nodeStates map[int][]byte

// stateOf returns a node's state, or nil if it has none.
func (p *trainerPool) stateOf(node int) []byte {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.states[node]
}

// storeState stores the trainer's state for a node after training.
func (p *trainerPool) storeState(node int, state []byte) {
	if p == nil {
		return
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.states[node] = state
}

// snapshot returns the nodes' trainer states for a snapshot. It returns nil if there is no trainer,
// or if the run was resumed without these states.
func (p *trainerPool) snapshot() nodeStates {
	if p == nil || p.statesLost {
		return nil
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return maps.Clone(p.states)
}

var errStatesLost = errors.New("the trainer keeps state for each node, but this run was started " +
	"by an older version of choir that did not save that state")

// restore loads the node states from a snapshot.
func (p *trainerPool) restore(states nodeStates) {
	switch {
	case p == nil:
	case states == nil:
		p.rejectStates(fmt.Errorf("%w; remove the run's directory to start again", errStatesLost))
	default:
		p.states = maps.Clone(states)
	}
}

// rejectStates is called when a run is resumed but the trainers' saved states are missing. From
// then on, training fails with the given error if a trainer produces any state. A stateless trainer
// can safely continue. The run cannot fail earlier, because only training shows whether a trainer
// keeps state.
func (p *trainerPool) rejectStates(why error) {
	p.statesLost = true
	for _, program := range p.programs {
		program.RejectState = why
	}
}

// statesMarker is the name of an empty marker file in a run's directory, under testbedDir. The file
// shows that the run's nodes save their trainers' state to disk, so that they can continue from
// that state after an interruption.
const statesMarker = "trainer-states"

// checkRunDir checks whether the trainers' state can be restored, in an experiment that runs real
// nodes (fidelity: system). For a new run, it writes a marker file to show that the nodes save this
// state. If a resumed run has no marker file, the state was never saved. The run can then continue
// only with a stateless trainer.
func (p *trainerPool) checkRunDir(dir *runDir) error {
	if p == nil || dir.testbed == "" {
		return nil
	}
	marker := filepath.Join(dir.testbed, statesMarker)
	if !dir.resumed {
		return os.WriteFile(marker, nil, 0o600)
	}
	_, err := os.Stat(marker)
	if errors.Is(err, fs.ErrNotExist) {
		p.rejectStates(fmt.Errorf("%w: %w", errStatesLost, federation.ErrFederation))
		return nil
	}
	return err
}

// encode returns the data that a snapshot stores about the trainer states. `sizes` holds the length
// of each node's state, and `parts` holds the states themselves, sorted by node index.
func (s nodeStates) encode() (sizes map[int]int, parts [][]byte) {
	if s == nil {
		return nil, nil
	}
	sizes = map[int]int{}
	for _, node := range slices.Sorted(maps.Keys(s)) {
		sizes[node], parts = len(s[node]), append(parts, s[node])
	}
	return sizes, parts
}

// splitStates separates the nodes' trainer states, which are stored at the end of a snapshot's
// body, from the bytes before them. The sizes map gives the length of each node's state.
func splitStates(body []byte, sizes map[int]int) (rest []byte, _ nodeStates, _ error) {
	if sizes == nil {
		return body, nil, nil
	}
	states := nodeStates{}
	for _, node := range slices.Backward(slices.Sorted(maps.Keys(sizes))) {
		if node < 0 || sizes[node] < 0 || sizes[node] > len(body) {
			return nil, nil, errTorn
		}
		from := len(body) - sizes[node]
		body, states[node] = body[:from], slices.Clone(body[from:])
	}
	return body, states, nil
}
